import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Page } from 'playwright-core';
import { machines } from '../../machines/all.ts';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { formatActorLink, MACHINES_BY_KIND } from '../../src/ui/debugger/inspector/actor-link.ts';
import { createTask, readJson, sendJson } from '../harness/client.ts';
import { startNodeProcess } from '../harness/node-process.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { openSink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { assertAccessible } from '../ui/accessibility.ts';
import { openBrowser, openPage } from '../ui/browser.ts';

/** Measures the diagram as rendered: its smallest font, and how much of it the window and its containers show. */
const measureDiagram = (page: Page, machine: string) =>
  page.getByRole('img', { name: `Statechart of ${machine}:` }).evaluate(async (svg) => {
    const fontSizes = [...svg.querySelectorAll('text')].map(
      (text) => Number.parseFloat(getComputedStyle(text).fontSize) * (text.getScreenCTM()?.a ?? 0),
    );
    const visibleFraction = await new Promise<number>((resolve) => {
      new IntersectionObserver(([entry]) => resolve(entry.intersectionRatio)).observe(svg);
    });
    return { fontSizeMin: Math.min(...fontSizes), visibleFraction };
  });

async function assertLegibleAndUncropped(page: Page, machine: string): Promise<void> {
  const { fontSizeMin, visibleFraction } = await measureDiagram(page, machine);
  assert.ok(fontSizeMin >= 11, `${machine} has a label of ${fontSizeMin} px`);
  assert.ok(visibleFraction > 0.999, `only ${visibleFraction} of ${machine} is visible`);
}

test('statecharts at 1280 × 720', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-statecharts-'));
  const [browser, sink, node] = await Promise.all([openBrowser(), openSink(), startNodeProcess(folder)]);
  t.after(async () => {
    await browser.close();
    await node.kill('SIGKILL');
    await sink.close();
    removeOwn(folder);
  });
  const { taskId } = await createTask(node.url, { schedule: DISTANT_CRON, callback: { url: sink.url } });
  await sendJson('POST', `${node.url}/v1/tasks/${taskId}/run`);
  const readRun = () => readJson<{ state: string }>(`${node.url}/v1/tasks/${taskId}/executions/1`);
  await until(
    async () => (await readRun()).value.state === 'succeeded',
    () => 'the run did not succeed',
  );
  const { page, pageErrors } = await openPage(t, browser, `${node.url}/debug`, {
    viewport: { width: 1280, height: 720 },
  });
  const ids = { node: 'n1', task: taskId, run: `${taskId}/1`, target: sink.url };
  const show = async (machine: string): Promise<void> => {
    const [kind] =
      Object.entries(MACHINES_BY_KIND).find(([, names]) => names.includes(machine)) ?? assert.fail(machine);
    await page.goto(`${node.url}/debug${formatActorLink({ kind, id: ids[kind] }, machine)}`);
  };

  for (const machine of Object.keys(machines)) {
    await t.test(`${machine} is legible and uncropped by default`, async () => {
      await show(machine);
      await assertLegibleAndUncropped(page, machine);
    });
  }

  await t.test('the keyboard shows actions and guards whole, and zooms to a legible size', async () => {
    await show('raft-role');
    await page.locator('.statechart [data-state="leader"]').waitFor();
    const guards = page.locator('.statechart text', { hasText: '[isHigherTerm]' });
    assert.equal(await guards.count(), 0);
    await page.getByLabel('Actions and guards').press('Space');
    await guards.first().waitFor();
    assert.ok((await measureDiagram(page, 'raft-role')).visibleFraction > 0.999);
    for (let step = 0; step < 4; step += 1) await page.locator('.statechart').press('+');
    assert.ok((await measureDiagram(page, 'raft-role')).fontSizeMin >= 11);
    await page.getByLabel('Actions and guards').press('Space');
  });

  for (const colorScheme of ['light', 'dark'] as const) {
    await t.test(`success and failure have their own colors in the ${colorScheme} theme`, async () => {
      await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
      await show('execution');
      const readColor = (state: string) =>
        page.locator(`[data-state="${state}"] .statechart-title`).evaluate((title) => getComputedStyle(title).fill);
      assert.equal(new Set(await Promise.all(['succeeded', 'failed', 'due'].map(readColor))).size, 3);
      await assertAccessible(page, colorScheme);
    });
  }

  await t.test('the run page shows its whole statechart', async () => {
    await page.goto(`${node.url}/#/tasks/${taskId}/runs/1`);
    await page.locator('.statechart').evaluate((element) => element.scrollIntoView({ block: 'center' }));
    await assertLegibleAndUncropped(page, 'execution');
  });

  await t.test('the path of a run is highlighted along the arrows that leave boxes', async () => {
    assert.equal(await page.locator('.statechart-group').count(), 3);
    assert.equal(await page.locator('.statechart-arrow[data-taken="true"]').count(), 3);
    const events = await page.locator('.statechart-label-taken').allTextContents();
    assert.deepEqual(events.toSorted(), ['CLAIM', 'REQUEST', 'SUCCEED']);
  });
  assert.deepEqual(pageErrors, []);
});
