import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { PRESET_SCENARIOS } from '../../src/ui/sandbox/ready-stories.ts';
import { runCliInProcess } from '../../test/cli/running.ts';
import { assertAccessible } from '../../test/ui/accessible.ts';
import { openBrowser, openPage } from '../../test/ui/browser.ts';
import { type Serving, serve } from '../../test/whole/serving.ts';
import { removeOwn } from '../scripts/remove-own.mjs';

/** The sandbox as somebody sees it who has never heard of Raft: served by a node, and as a file. */

const nodeOf = (page: Page, name: string) => page.getByRole('region', { name, exact: true });
const leads = (page: Page, name: string) => nodeOf(page, name).getByText('leads', { exact: true }).waitFor();

async function stepUntil(page: Page, says: RegExp): Promise<void> {
  const told = page.getByRole('listitem').filter({ hasText: says });
  for (let steps = 0; (await told.count()) === 0; steps += 1) {
    assert.ok(steps < 60, `nothing says ${says}`);
    await page.getByRole('button', { name: 'Next step' }).press('Enter');
  }
}

async function assertFits(page: Page, where: string): Promise<void> {
  const [width, inner] = await page.evaluate<[number, number]>('[document.documentElement.scrollWidth, innerWidth]');
  assert.equal(width, inner, `${where}: nothing stands out at the side`);
}

describe('the sandbox', () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-sandbox-'));
  let browser: Browser;
  let node: Serving;

  before(async () => {
    browser = await openBrowser();
    node = await serve(join(folder, 'data'), { environment: { XCRON_HTTP_BASE_PATH: '/scheduler' } });
  });
  after(async () => {
    await browser?.close();
    await node?.kill('SIGTERM');
    removeOwn(folder);
  });

  const address = () => `${node.url.replace(/\/scheduler$/, '')}/scheduler/sandbox`;

  test('an election after a node was stopped, step by step, and the same again by its link', async (t) => {
    const { page, pageErrors } = await openPage(t, browser, address());
    await page.getByText('Press “Next step”').waitFor();
    await stepUntil(page, /^.*n1 has two of three votes/);
    await leads(page, 'n1');
    await nodeOf(page, 'n1').getByRole('button', { name: 'Stop this node' }).press('Enter');
    await nodeOf(page, 'n1').getByText('is off').waitFor();
    await stepUntil(page, /n[23] has two of three votes/);
    const told = await page.getByRole('listitem').allTextContents();
    await page.getByRole('button', { name: 'Back' }).click();
    assert.equal(await page.getByRole('listitem').count(), told.length - 1);

    await page.getByText('Look inside').click();
    await page
      .getByRole('region', { name: 'Machines' })
      .getByText(/^n[23]: /)
      .waitFor();
    await assertAccessible(page, 'with the debugger open');

    const again = await openPage(t, browser, page.url());
    await stepUntil(again.page, /n[23] has two of three votes/);
    assert.deepEqual(await again.page.getByRole('listitem').allTextContents(), told);
    assert.deepEqual([...pageErrors, ...again.pageErrors], []);
  });

  test('a story that comes with the page plays by itself, and can be halted', async (t) => {
    const { page, pageErrors } = await openPage(t, browser, address());
    const [first] = PRESET_SCENARIOS;
    await page.getByRole('link', { name: first?.title ?? '' }).click();
    await page.getByText('It asks the others whether').waitFor();
    await page.getByRole('button', { name: 'Pause' }).click();
    await page.getByRole('button', { name: 'Play' }).waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('a link that is damaged or of another version says so, and plays what it can', async (t) => {
    const { page } = await openPage(t, browser, `${address()}#v=0.0.1&seed=7&do=QGLJx2`);
    await page.getByText('This story comes from another version').waitFor();
    await stepUntil(page, /n3 is off/);
    await page.goto(`${address()}#v=0.0.1&seed=7&do=QGLJx2.oops`);
    await page.getByText('Only the first click of 2 could be read').waitFor();
  });

  test('it can be read by all, on every screen', async (t) => {
    for (const options of [
      { viewport: { width: 1440, height: 900 }, colorScheme: 'light' },
      { viewport: { width: 768, height: 1024 }, colorScheme: 'dark' },
      { viewport: { width: 390, height: 844 }, colorScheme: 'light', hasTouch: true },
    ] as const) {
      const { page, pageErrors } = await openPage(t, browser, `${address()}#network-cut`, {
        ...options,
        reducedMotion: 'reduce',
      });
      const where = `${options.viewport.width} px, ${options.colorScheme}`;
      await assertAccessible(page, where);
      await stepUntil(page, /stops leading/);
      await assertAccessible(page, `${where}, after a cut`);
      await assertFits(page, where);
      const newest = page.getByRole('listitem').last().locator('p').first();
      const box = await newest.boundingBox();
      assert.ok(
        box !== null && box.y > 0 && box.y + box.height < options.viewport.height,
        `${where}: the newest is in view`,
      );
      assert.deepEqual(pageErrors, []);
    }
  });

  test('printed into a file, it runs from a disk, with no server and nothing else', async (t) => {
    const { code, out } = await runCliInProcess(['debug', 'sandbox']);
    assert.equal(code, 0);
    const file = join(folder, 'sandbox.html');
    writeFileSync(file, out);
    const { href } = pathToFileURL(file);
    const { page, pageErrors } = await openPage(t, browser, href);
    await stepUntil(page, /n2 follows n1/);
    await nodeOf(page, 'n2').getByRole('button', { name: 'Create a task' }).click();
    await stepUntil(page, /n2 answers the program: task\s1 is created/);
    assert.match(page.url(), /#v=\d+\.\d+\.\d+&seed=1&do=\w+t1$/);
    assert.deepEqual(
      pageErrors.filter((complaint) => !complaint.startsWith(`asked ${href}`)),
      [],
    );
  });
});
