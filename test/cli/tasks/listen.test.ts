import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { occupyPort, runCliProcess, spawnCli } from '../cli-harness.ts';

describe('xcron listen', () => {
  test('xcron listen exits with 2 if the port is in use', async (t) => {
    const port = await occupyPort(t);
    const result = await runCliProcess(t, ['listen', '--port', String(port)]);
    assert.equal(result.code, 2);
    assert.match(result.err, new RegExp(`^xcron: 127\\.0\\.0\\.1:${port} is in use`));
  });

  test('xcron listen prints escaped callbacks, responds with --status, and counts duplicate executions', async (t) => {
    const listener = spawnCli(t, ['listen', '--port', '0', '--status', '503']);
    const [, url = ''] = await listener.waitForOutput('err', /listening on (\S+)/);
    const headers = {
      'webhook-id': 'e1',
      'xcron-task-id': 't1',
      'xcron-scheduled-at': new Date(Date.now() - 50).toISOString(),
    };
    for (const attempt of ['1', '2']) {
      const response = await fetch(`${url}/a?b`, {
        method: 'PUT',
        headers: { ...headers, 'xcron-attempt': attempt },
        body: '\u001b[2J\n',
      });
      assert.equal(response.status, 503);
    }
    await fetch(url, { method: 'POST', body: 'x'.repeat(2_000_000) });
    const [line] = await listener.waitForOutput('out', /.*attempt 2.*/);
    assert.match(line, / {2}\+\d+ ms {2}task t1 {2}run e1 {2}attempt 2 {2}PUT \/a\?b {2}\\u\{1b\}\[2J\\n$/);
    const [foreignLine] = await listener.waitForOutput('out', /.*not from xcron.*/);
    assert.ok(foreignLine.length < 600);
    listener.kill('SIGTERM');
    assert.match((await listener.exited).err, /3 callbacks · 1 duplicate\b/);
  });
});
