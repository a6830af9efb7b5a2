import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Browser } from 'playwright-core';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { createTask } from '../harness/client.ts';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { simulate } from '../sim/simulate.ts';
import { assertAccessible } from './accessibility.ts';
import { openBrowser, openPage } from './browser.ts';

/** Browser tests of the trace debugger. */

const rows: string[] = [];
simulate({ seed: 16, steps: 1_000, traceLine: (line) => rows.push(JSON.stringify(line)) });

/** A malformed decision that creates a task without a definition. */
const CREATED = { requires: [], by: 'x', events: [{ type: 'TaskCreated', taskId: '1', nextAtMs: 1 }] };
const MALFORMED_STEP = {
  ...{ what: 'step', line: 1, atMs: 1, node: 'n1', role: 'leader', term: 1, vote: null, leader: null },
  ...{ last: 1, commit: 1, applied: 1 },
  wrote: [{ index: 1, term: 1, kind: 'events', data: JSON.stringify({ v: 1, atMs: 1, pairs: [CREATED] }) }],
};

/** Drops a file on the page header, outside the debugger's own area. */
const DROP_ON_HEADER = `(() => {
  const dataTransfer = new DataTransfer();
  dataTransfer.items.add(new File([], 'empty.jsonl'));
  const dropped = new DragEvent('drop', { dataTransfer, bubbles: true, cancelable: true });
  document.querySelector('header').dispatchEvent(dropped);
})()`;

describe('the debugger in a browser', () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-debugger-'));
  let browser: Browser;
  let node: NodeProcess;

  before(async () => {
    // The browser starts first, because that builds the dashboard, whose files a node reads at startup.
    browser = await openBrowser();
    node = await startNodeProcess(folder);
  });
  after(async () => {
    await browser?.close();
    await node?.kill('SIGKILL');
    removeOwn(folder);
  });

  test('the debugger watches a node live, and then opens simulated, truncated and corrupt trace files', async (t) => {
    const { page, pageErrors } = await openPage(t, browser, `${node.url}/debug#trace`);
    await page.getByRole('button', { name: 'Watch the cluster' }).click();
    // The live trace starts here, so older events are not shown.
    await page.getByRole('button', { name: 'n1 leader' }).waitFor();
    await createTask(node.url, { name: 'watched', schedule: '@every 1s', callback: { url: 'http://127.0.0.1:9/' } });
    await page.getByRole('button', { name: 'watched scheduled' }).click();
    await assertAccessible(page, 'live');

    // The trace is unsaved, so every way of leaving the page must ask for confirmation.
    const unsaved = page.getByRole('dialog', { name: 'The live trace is not saved' });
    await page.getByRole('link', { name: 'Tasks', exact: true }).click();
    await unsaved.getByRole('button', { name: 'Leave this page' }).waitFor();
    await unsaved.getByRole('button', { name: 'Back' }).click();
    const dialog = page.waitForEvent('dialog');
    await page.evaluate('setTimeout(() => location.reload())');
    assert.equal((await dialog).type(), 'beforeunload');
    await (await dialog).dismiss();

    await node.kill('SIGTERM');
    await page.getByText('The node is unreachable').waitFor();
    const buffer = Buffer.from(`${rows.join('\n')}\n`);
    await page.getByLabel('Trace file').setInputFiles({ name: 'seed-16.jsonl', mimeType: 'text/plain', buffer });
    await unsaved.waitFor();
    await page.getByRole('button', { name: 'Open the file' }).click();
    await page.getByText('npm run sim -- --seed 16 --steps 1000').waitFor();
    await page.getByRole('button', { name: /^n1 / }).click();
    await page
      .getByRole('option', { name: /follower → preCandidate/ })
      .first()
      .click();
    await page.locator('[data-state="preCandidate"][data-highlighted="true"]').waitFor();

    const truncated = Buffer.from(`${rows.slice(0, 100).join('\n')}\n`);
    await page.getByLabel('Trace file').setInputFiles({ name: 'cut.jsonl', mimeType: 'text/plain', buffer: truncated });
    await page.getByText('The file is truncated: its last line is missing. 99 lines are shown.').waitFor();
    await assertAccessible(page, 'file');

    // The file is complete, but has an entry that no node would write.
    const corrupt = Buffer.from(`${rows[0]}\n${JSON.stringify(MALFORMED_STEP)}\n{"what":"end","lines":1}\n`);
    await page.getByLabel('Trace file').setInputFiles({ name: 'spoiled', mimeType: 'text/plain', buffer: corrupt });
    await page.getByText('This trace cannot be shown').waitFor();
    await page.getByLabel('Trace file').setInputFiles({ name: 'seed-16.jsonl', mimeType: 'text/plain', buffer });
    await page.getByRole('listbox').waitFor();
    await page.evaluate(DROP_ON_HEADER);
    await page.getByText('The file is empty.').waitFor();
    assert.deepEqual(pageErrors, []);
  });
});
