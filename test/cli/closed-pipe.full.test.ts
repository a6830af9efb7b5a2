import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type FakeResponse, problemResponse, sampleTaskJson, spawnCli, startFakeNode } from './cli-harness.ts';

const ok = (json: object): FakeResponse => ({ status: 200, body: JSON.stringify(json) });
const page = JSON.stringify({ items: [JSON.parse(sampleTaskJson())], next_cursor: 'more' });
const EVENT = 'id: 1\nevent: TaskPaused\ndata: {"kind":"TaskPaused"}\n\n';

describe('a closed stdout pipe, as with head', () => {
  test('task pause processes every task and keeps its exit code when stdout is closed', async (t) => {
    const node = await startFakeNode(t, ({ url }) =>
      url.includes('/3/')
        ? problemResponse(404, 'task_not_found', 'no such task')
        : { status: 200, body: sampleTaskJson() },
    );
    const pausing = spawnCli(t, ['task', 'pause', '1', '2', '3', '4', '--server', node.url]);
    pausing.closeStdout();
    const { code, err } = await pausing.exited;
    assert.deepEqual([code, node.requests.length], [1, 4]);
    assert.match(err, /^xcron: 3: .*no such task$/);
  });

  for (const [args, response] of [
    [['task', 'list', '--all'], { status: 200, body: page }],
    [['cluster', 'read-trace'], ok({ on: true, header: {}, newest: 1e9, dropped: 0, items: [{ line: 1 }] })],
    [['events'], { status: 200, body: EVENT, headers: { 'content-type': 'text/event-stream' } }],
  ] as const) {
    test(`xcron ${args.join(' ')} stops streaming and exits with 0 when stdout is closed`, async (t) => {
      const node = await startFakeNode(t, () => response);
      const reading = spawnCli(t, [...args, '--server', node.url]);
      reading.closeStdout();
      assert.equal((await reading.exited).code, 0);
    });
  }

  test('xcron listen exits with 0 at the next callback when stdout is closed', async (t) => {
    const listener = spawnCli(t, ['listen', '--port', '0']);
    const [, url = ''] = await listener.waitForOutput('err', /listening on (\S+)/);
    listener.closeStdout();
    await fetch(url, { method: 'POST' });
    assert.equal((await listener.exited).code, 0);
  });
});
