import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startNatsServer } from '../../ops/tools/nats-server.ts';
import { startNode } from '../../src/embedded/embedded.ts';
import { formatSecretReference } from '../../src/tasks/callbacks/redact-secrets.ts';
import { createTemporaryDirectory } from '../cli/cli-harness.ts';
import { YEARLY_TASK } from '../harness/client.ts';

test('a member of a cluster makes no token, and without one refuses a new secret reference', async (t) => {
  const nats = await startNatsServer();
  t.after(() => nats.kill('SIGKILL'));
  const settings = { nats_url: nats.url };
  const node = await startNode({ dataDir: createTemporaryDirectory(t), secrets: { key: 'sesame' }, settings });
  try {
    assert.equal(node.token, undefined);
    const callback = { url: YEARLY_TASK.callback.url + formatSecretReference('key') };
    await assert.rejects(node.client.create({ ...YEARLY_TASK, callback }), /has no API token.*token in startNode/);
  } finally {
    await node.stop();
  }
});
