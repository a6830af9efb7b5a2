import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { openBrowser, openPage } from './browser.ts';

const measure = async (page: Page, selector: string) =>
  (await page.locator(selector).boundingBox()) ?? assert.fail(`${selector} is not visible`);

async function isWhole(page: Page): Promise<boolean> {
  const frame = await measure(page, '.statechart');
  const diagram = await measure(page, '.statechart svg');
  return diagram.width <= frame.width + 1 && diagram.height <= frame.height + 1;
}

async function waitForScroll(page: Page): Promise<void> {
  await page.evaluate(`new Promise((resolve) => (scrollY > 0 ? resolve() : addEventListener('scroll', resolve)))`);
}

describe('fitting and zooming a statechart', { timeout: 300_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-zoom-'));
  let browser: Browser;
  let node: NodeProcess;

  before(async () => {
    browser = await openBrowser();
    node = await startNodeProcess(folder);
  });
  after(async () => {
    await browser?.close();
    await node?.kill('SIGKILL');
    removeOwn(folder);
  });

  async function openChart(t: TestContext, width: number, hasTouch = false): Promise<Page> {
    const options = { viewport: { width, height: 720 }, hasTouch };
    const { page, pageErrors } = await openPage(t, browser, `${node.url}/debug`, options);
    t.after(() => assert.deepEqual(pageErrors, []));
    await page.getByRole('option', { name: /→ leader/ }).waitFor();
    return page;
  }

  test('a chart opens whole at every width, even if the previous one was zoomed in', async (t) => {
    const page = await openChart(t, 1280);
    for (const width of [390, 1024, 1280, 1920]) {
      await page.setViewportSize({ width, height: 720 });
      for (const isDetailed of [true, false]) {
        await page.getByRole('button', { name: 'Zoom in' }).click();
        await page.getByLabel('Actions and guards').setChecked(isDetailed);
        assert.ok(await isWhole(page), `${width} px, detailed: ${isDetailed}`);
      }
    }
  });

  test('a chart with dashed boxes has a legend', async (t) => {
    const page = await openChart(t, 1280);
    assert.ok((await page.locator('.statechart-group').count()) > 0);
    assert.ok(await page.getByText('An arrow from a dashed box').isVisible());
  });

  test('the buttons and the keys zoom and fit', async (t) => {
    const page = await openChart(t, 1280);
    const fitted = await measure(page, '.statechart svg');
    for (const name of ['Zoom out', 'Fit']) {
      await page.getByRole('button', { name: 'Zoom in' }).click();
      assert.equal(await isWhole(page), false);
      await page.getByRole('button', { name, exact: true }).click();
      assert.ok(await isWhole(page), name);
    }
    for (const key of ['-', '0']) {
      await page.locator('.statechart').press('+');
      assert.equal(await isWhole(page), false);
      await page.keyboard.press(key);
      assert.ok(await isWhole(page), key);
    }
    await page.keyboard.press('-');
    assert.equal((await measure(page, '.statechart svg')).width, fitted.width);
  });

  test('the wheel zooms at the pointer with Ctrl, and scrolls the page without it', async (t) => {
    const page = await openChart(t, 1280);
    const { x, y } = await measure(page, '[data-state="candidate"] rect');
    await page.mouse.move(x, y);
    await page.keyboard.down('Control');
    await page.mouse.wheel(0, -100);
    await page.keyboard.up('Control');
    await page.locator('[data-fitted="false"]').waitFor();
    const zoomed = await measure(page, '[data-state="candidate"] rect');
    assert.ok(Math.hypot(zoomed.x - x, zoomed.y - y) < 3);

    await page.locator('.statechart').press('0');
    await page.mouse.wheel(0, 100);
    await waitForScroll(page);
    assert.ok(await isWhole(page));
  });

  test('two fingers zoom, and one scrolls the page', async (t) => {
    const page = await openChart(t, 390, true);
    const devTools = await page.context().newCDPSession(page);
    const touch = async (...frames: { x: number; y: number }[][]): Promise<void> => {
      for (const [index, touchPoints] of frames.entries())
        await devTools.send('Input.dispatchTouchEvent', {
          type: index === 0 ? 'touchStart' : 'touchMove',
          touchPoints,
        });
      await devTools.send('Input.dispatchTouchEvent', { type: 'touchEnd', touchPoints: [] });
    };
    const y = (await measure(page, '.statechart')).y + 20;
    const spread = (distance: number) => [100, 100 + distance].map((x) => ({ x, y }));
    await touch(spread(60), spread(120), spread(180));
    await page.locator('[data-fitted="false"]').waitFor();
    assert.equal(await isWhole(page), false);
    await touch(spread(180), spread(120), spread(40));
    await page.locator('[data-fitted="true"]').waitFor();

    await touch(...[0, 50, 100].map((distance) => [{ x: 100, y: y - distance }]));
    await waitForScroll(page);
    assert.ok(await isWhole(page));
  });
});
