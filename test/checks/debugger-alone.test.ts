import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { runCliInProcess } from '../cli/cli-harness.ts';
import { simulate } from '../sim/simulate.ts';
import { openBrowser, openPage } from '../ui/browser.ts';

test('the standalone debugger page opens a trace file without a server or other resources', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-alone-'));
  t.after(() => removeOwn(folder));
  const { code, out } = await runCliInProcess(['debug', 'page']);
  assert.equal(code, 0);
  const file = join(folder, 'debugger.html');
  writeFileSync(file, out);
  const rows: string[] = [];
  simulate({ seed: 16, steps: 1_000, traceLine: (line) => rows.push(JSON.stringify(line)) });

  const browser = await openBrowser();
  t.after(() => browser.close());
  const { page, pageErrors } = await openPage(t, browser, pathToFileURL(file).href);
  await page.getByText('No trace is open').waitFor();
  assert.equal(
    await page.getByRole('button', { name: 'Watch the cluster' }).count(),
    0,
    'there is no cluster to watch',
  );
  assert.equal(await page.getByRole('navigation').getByRole('link').count(), 0, 'there are no other pages');
  const buffer = Buffer.from(`${rows.join('\n')}\n`);
  await page.getByLabel('Trace file').setInputFiles({ name: 'seed-16.jsonl', mimeType: 'text/plain', buffer });
  await page.getByRole('button', { name: /^n1 / }).click();
  await page
    .getByRole('option', { name: /follower → preCandidate/ })
    .first()
    .click();
  await page.locator('[data-state="preCandidate"][data-highlighted="true"]').waitFor();
  assert.deepEqual(
    pageErrors.filter((pageError) => pageError !== `asked ${pathToFileURL(file).href}`),
    [],
  );
});
