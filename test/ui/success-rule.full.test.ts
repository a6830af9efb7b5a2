import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { startNode } from '../../src/embedded/embedded.ts';
import { NEVER_DUE } from '../harness/schedules.ts';
import { openBrowser, openPage } from './browser.ts';

test('the editor replaces a success rule, and a rejected attempt shows the condition and the response', async (t) => {
  const browser = await openBrowser();
  t.after(() => browser.close());
  const target = createServer((_, response) => response.end('{"code":500,"message":"no database"}')).listen(
    0,
    '127.0.0.1',
  );
  t.after(() => target.close());
  await once(target, 'listening');
  const { url, client, stop } = await startNode({ dataDir: null, settings: { insecure_open: true } });
  t.after(stop);
  const { id } = await client.create({
    schedule: NEVER_DUE,
    callback: { url: `http://127.0.0.1:${(target.address() as AddressInfo).port}/` },
    retry: { attempts: 1 },
    success_if: { json: { ok: true }, contains: ['done'] },
  });
  const { page, pageErrors } = await openPage(t, browser, `${url}/#/tasks/${id}/edit`);
  await page.getByRole('button', { name: 'JSON code is 0' }).click();
  await page.getByRole('button', { name: 'Save the changes' }).click();
  await page.getByRole('definition').getByText('{"json":{"code":0}}').waitFor();

  await client.run(id);
  await page.getByText('repair the target').waitFor();
  await page.goto(`${url}/#/tasks/${id}/runs/1`);
  await page.locator('.attempt p').getByText('"code" is not 0').waitFor();
  await page.locator('.attempt .excerpt').getByText('no database').waitFor();
  assert.deepEqual(pageErrors, []);
});
