import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { PRESET_SCENARIOS } from '../../src/ui/sandbox/preset-scenarios.ts';
import { runCliInProcess } from '../cli/cli-harness.ts';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { assertAccessible } from '../ui/accessibility.ts';
import { openBrowser, openPage } from '../ui/browser.ts';

/** Browser tests of the sandbox from a newcomer's point of view, both served by a node and opened as a file. */

const nodeOf = (page: Page, name: string) => page.getByRole('region', { name, exact: true });
const waitForLeader = (page: Page, name: string) =>
  nodeOf(page, name).getByText('is the leader', { exact: true }).waitFor();

async function stepUntil(page: Page, pattern: RegExp): Promise<void> {
  const sentences = page.getByRole('listitem').filter({ hasText: pattern });
  for (let steps = 0; (await sentences.count()) === 0; steps += 1) {
    assert.ok(steps < 60, `no sentence matches ${pattern}`);
    await page.getByRole('button', { name: 'Next step' }).press('Enter');
  }
}

async function assertFits(page: Page, where: string): Promise<void> {
  const [width, inner] = await page.evaluate<[number, number]>('[document.documentElement.scrollWidth, innerWidth]');
  assert.equal(width, inner, `${where}: the page does not overflow horizontally`);
}

describe('the sandbox in a browser', () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-sandbox-'));
  let browser: Browser;
  let node: NodeProcess;

  before(async () => {
    browser = await openBrowser();
    node = await startNodeProcess(join(folder, 'data'), { environment: { XCRON_HTTP_BASE_PATH: '/scheduler' } });
  });
  after(async () => {
    await browser?.close();
    await node?.kill('SIGTERM');
    removeOwn(folder);
  });

  const sandboxUrl = () => `${node.url.replace(/\/scheduler$/, '')}/scheduler/sandbox`;

  test('the sandbox opens with a leader failure, after which the target has received one request', async (t) => {
    const { page, pageErrors } = await openPage(t, browser, sandboxUrl());
    await nodeOf(page, 'Target').getByText('0 requests received').waitFor();
    await stepUntil(page, /has received task\s1 once/);
    await nodeOf(page, 'Target').getByText('1 request received').waitFor();
    await page.getByRole('link', { name: 'the sender dies after sending' }).click();
    await page.getByRole('button', { name: 'Pause' }).click();
    await stepUntil(page, /with the same webhook-id/);
    await nodeOf(page, 'Target').getByText('2 requests received, 1 duplicate').waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('the sandbox steps through an election after the leader stops, and its link reproduces it', async (t) => {
    const { page, pageErrors } = await openPage(t, browser, sandboxUrl());
    await page.getByRole('link', { name: 'a new cluster starts' }).click();
    await page.getByText('Three nodes have just started').waitFor();
    await stepUntil(page, /^.*n1 has two of three votes/);
    await waitForLeader(page, 'n1');
    await nodeOf(page, 'n1').getByRole('button', { name: 'Stop this node' }).press('Enter');
    await nodeOf(page, 'n1').getByText('is down').waitFor();
    await stepUntil(page, /n[23] has two of three votes/);
    const sentences = await page.getByRole('listitem').allTextContents();
    await page.getByRole('button', { name: 'Back' }).click();
    assert.equal(await page.getByRole('listitem').count(), sentences.length - 1);

    await page.getByText('Details: state machines').click();
    await page.getByRole('button', { name: /^n[23] candidate$/ }).click();
    await page.locator('[data-state="candidate"][data-highlighted="true"]').waitFor();
    await assertAccessible(page, 'with the debugger open');

    const again = await openPage(t, browser, page.url());
    await stepUntil(again.page, /n[23] has two of three votes/);
    assert.deepEqual(await again.page.getByRole('listitem').allTextContents(), sentences);
    assert.deepEqual([...pageErrors, ...again.pageErrors], []);
  });

  test('the arrow keys step through the narration, also after the focused button is disabled', async (t) => {
    const { page } = await openPage(t, browser, sandboxUrl());
    const second = page.getByRole('list', { name: 'What happens' }).getByRole('listitem').nth(1);
    await page.getByRole('button', { name: 'Next step' }).press('ArrowRight');
    await second.waitFor();
    await page.getByRole('button', { name: 'Back' }).press('ArrowLeft');
    await second.waitFor({ state: 'detached' });
    await page.keyboard.press('ArrowRight');
    await second.waitFor();
  });

  test('a built-in sandbox scenario plays automatically and can be paused', async (t) => {
    const { page, pageErrors } = await openPage(t, browser, sandboxUrl());
    const [first] = PRESET_SCENARIOS;
    await page.getByRole('link', { name: first?.title ?? '' }).click();
    await page.getByText('It loses the state in its memory').waitFor();
    await page.getByRole('button', { name: 'Pause' }).click();
    await page.getByRole('button', { name: 'Play' }).waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('the sandbox warns about a corrupt or foreign-version link and plays what it can', async (t) => {
    const { page } = await openPage(t, browser, `${sandboxUrl()}#v=0.0.1&seed=7&do=QGLJx2`);
    await page.getByText('This scenario comes from another version').waitFor();
    await stepUntil(page, /n3 is down/);
    await page.goto(`${sandboxUrl()}#v=0.0.1&seed=7&do=QGLJx2.oops`);
    await page.getByText('Only the first action of 2 could be read').waitFor();
  });

  test('the sandbox is accessible and fits on desktop, tablet and phone screens', async (t) => {
    for (const options of [
      { viewport: { width: 1440, height: 900 }, colorScheme: 'light' },
      { viewport: { width: 768, height: 1024 }, colorScheme: 'dark' },
      { viewport: { width: 390, height: 844 }, colorScheme: 'light', hasTouch: true },
    ] as const) {
      const { page, pageErrors } = await openPage(t, browser, `${sandboxUrl()}#network-cut`, {
        ...options,
        reducedMotion: 'reduce',
      });
      const where = `${options.viewport.width} px, ${options.colorScheme}`;
      await assertAccessible(page, where);
      await stepUntil(page, /steps down/);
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

  test('the sandbox exported as one HTML file runs from disk without a server', async (t) => {
    const { code, out } = await runCliInProcess(['debug', 'sandbox']);
    assert.equal(code, 0);
    const file = join(folder, 'sandbox.html');
    writeFileSync(file, out);
    const { href } = pathToFileURL(file);
    const { page, pageErrors } = await openPage(t, browser, href);
    await nodeOf(page, 'n2').getByRole('button', { name: 'Create a task' }).click();
    await stepUntil(page, /n2 responds to the client: task\s2 is created/);
    await stepUntil(page, /The target receives the callback of task\s2/);
    assert.match(page.url(), /#leader-dies&steps=n1\.\d+$/);
    await page.getByText('Details: state machines').click();
    await page.getByText('with the trace of this scenario').waitFor();
    assert.deepEqual(
      pageErrors.filter((error) => !error.startsWith(`asked ${href}`)),
      [],
    );
  });
});
