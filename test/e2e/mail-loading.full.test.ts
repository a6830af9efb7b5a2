import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { createTask } from '../harness/client.ts';
import { startMockRelay } from '../harness/mock-relay.ts';
import { startNodeProcess } from '../harness/node-process.ts';
import { openSink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';

/** Recognizes nodemailer by its source, because the bundle renames its files. */
const HOOK = `import { registerHooks } from 'node:module';
registerHooks({ load(url, context, next) {
  const loaded = next(url, context);
  if (String(loaded.source).includes('_actionSTARTTLS')) console.error('loaded nodemailer');
  return loaded;
} });`;
const environment = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(HOOK)}` };

for (const entry of ['src/cli/main.ts', 'dist/bundle/main.js'])
  for (const hasMail of [false, true])
    test(`${entry} ${hasMail ? 'loads nodemailer for a mail' : 'does not load nodemailer without mail'}`, async (t) => {
      const relay = await startMockRelay(t);
      const sink = await openSink(() => ({ status: 400, delayMs: 0 }));
      t.after(() => sink.close());
      const directory = mkdtempSync(join(tmpdir(), 'xcron-mail-'));
      const mail = ['--smtp-url', `smtp://127.0.0.1:${relay.port}?tls=off`, '--mail-from', 'xcron@example.com'];
      const flags = ['--on-failure-url', ...(hasMail ? ['mailto:ops@example.com', ...mail] : [sink.url])];
      const program = join(import.meta.dirname, '../..', entry);
      const node = await startNodeProcess(directory, { program, flags, environment });
      t.after(async () => {
        await node.kill('SIGKILL');
        removeOwn(directory);
      });
      await createTask(node.url, { schedule: 'now', callback: { url: sink.url } });
      await until(() => sink.received.length + relay.messages.length === 2, node.output);
      assert.equal(node.output().includes('loaded nodemailer'), hasMail);
    });
