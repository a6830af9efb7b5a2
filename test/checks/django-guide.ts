import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { findBlock, openGuideNode, quote } from '../e2e/guide-tokens.ts';
import { waitFor } from '../harness/wait.ts';

export const DJANGO_PAGE = 'docs/python-sdk.md';

export function readGuideSettings(url: string, token: string): string {
  const settings = findBlock(DJANGO_PAGE, 'XcronBackend').replace('http://127.0.0.1:8100', url);
  return `${settings}\nTASKS["default"]["OPTIONS"]["TOKEN"] = "${token}"\n`;
}

export const listWorkerArguments = (): readonly string[] =>
  quote(DJANGO_PAGE, /^python manage\.py (xcron_worker .*)/m).split(' ');

/** Builds the project of the Django guide, and runs a task and a schedule's registration with the guide's token. */
export async function runDjangoGuide(t: TestContext, python: string): Promise<void> {
  const { url, folder, admin, createNamedToken, write, start, waitForSuccess } = await openGuideNode(t);
  const settings = [
    'INSTALLED_APPS = ["shop"]',
    readGuideSettings(url, await createNamedToken(DJANGO_PAGE, 'shop-django')),
    'TASKS["default"]["OPTIONS"]["JOBS"] = {"shop.tasks.report": {"schedule": "@every 12h"}}',
  ];
  mkdirSync(join(folder, 'shop'));
  write('settings.py', settings.join('\n'));
  write('shop/__init__.py', '');
  write('shop/tasks.py', `${findBlock(DJANGO_PAGE, 'def send_receipt')}\n@task\ndef report():\n    ...\n`);
  const django = (...args: readonly string[]) => start('', python, '-m', 'django', ...args, '--settings=settings');
  const worker = django(...listWorkerArguments());
  const producer = django('shell', '-c', 'from shop.tasks import *; send_receipt.enqueue(7); report.enqueue()');
  assert.equal(await producer.exited, 0, producer.output());
  await waitFor(() => admin.get({ key: 'shop:shop.tasks.report' }), worker.output);
  const jobIds: string[] = [];
  for await (const { id, key } of admin.list()) if (key === null) jobIds.push(id);
  assert.equal(jobIds.length, 2);
  for (const id of jobIds) await waitForSuccess(id, worker.output);
}
