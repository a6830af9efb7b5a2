import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskId } from '../../../../../src/tasks/task.ts';
import { createTestServer, jsonBodyOf, type TestServer } from '../../test-server.ts';

interface Causes {
  readonly items: readonly { target: string; reason: string; runs: number; tasks: number; first_at: string }[];
  readonly retriable: Readonly<Record<'at_least_once' | 'at_most_once', { runs: number; tasks: number }>>;
  readonly next_cursor: string | null;
}

/** Creates a task without retries, and ends one run with each of these statuses. */
async function createTaskWithRuns(
  server: TestServer,
  url: string,
  statuses: readonly number[],
  more = {},
): Promise<string> {
  const json = { schedule: '* * * * *', callback: { url }, retry: { attempts: 1 }, ...more };
  const id = String(jsonBodyOf(await server.inject('POST', '/v1/tasks', { json })).id);
  for (const status of statuses) {
    server.clock.advance(60_000);
    const times = { startedAtMs: server.clock.nowMs(), endedAtMs: server.clock.nowMs() };
    server.node.fire(id as TaskId, { kind: 'response', status, retryAfterMs: null, excerpt: null, ...times });
  }
  return id;
}

async function readCauses(server: TestServer, query = ''): Promise<Causes> {
  const response = await server.inject('GET', `/v1/dead-letters/causes${query}`);
  assert.equal(response.status, 200, response.text);
  return response.json as Causes;
}

const formatCauses = ({ items }: Causes): readonly string[] =>
  items.map(({ target, reason, runs, tasks }) => `${target} ${reason}: ${tasks} tasks, ${runs} runs`);

test('/v1/dead-letters/causes groups runs by target and reason, and counts their tasks', async () => {
  const server = createTestServer();
  await createTaskWithRuns(server, 'https://api.example/a', [500, 500]);
  await createTaskWithRuns(server, 'https://api.example/b?c=d', [500, 404]);
  // This URL has the other target's origin as a prefix.
  await createTaskWithRuns(server, 'https://api.example.org/', [500]);
  const all = await readCauses(server);
  assert.deepEqual(formatCauses(all), [
    'https://api.example.org 500: 1 tasks, 1 runs',
    'https://api.example 404: 1 tasks, 1 runs',
    'https://api.example 500: 2 tasks, 3 runs',
  ]);
  assert.deepEqual(formatCauses(await readCauses(server, '?origin=https://api.example&reason=500')), [
    'https://api.example 500: 2 tasks, 3 runs',
  ]);
  const first = await readCauses(server, '?limit=2');
  assert.equal(first.items.length, 2);
  const rest = await readCauses(server, `?limit=2&cursor=${first.next_cursor}`);
  assert.deepEqual([formatCauses(rest), rest.next_cursor], [['https://api.example 500: 2 tasks, 3 runs'], null]);
});

test('at-most-once runs are counted separately, and the delivery filter excludes them from a retry', async () => {
  const server = createTestServer();
  await createTaskWithRuns(server, 'https://api.example/mail', [500, 500]);
  await createTaskWithRuns(server, 'https://api.example/pay', [500], { delivery: 'at_most_once' });
  const paused = await createTaskWithRuns(server, 'https://api.example/paused', [500]);
  await server.inject('POST', `/v1/tasks/${paused}/pause`);
  const { items, retriable } = await readCauses(server);
  assert.equal(items[0]?.runs, 4);
  assert.deepEqual(retriable, { at_least_once: { runs: 2, tasks: 1 }, at_most_once: { runs: 1, tasks: 1 } });

  const retry = async (filter: object) =>
    jsonBodyOf(await server.inject('POST', '/v1/dead-letters/retry', { json: { filter } })).done;
  assert.equal(await retry({ origin: 'https://api.example', delivery: 'at_least_once' }), 2);
  assert.equal(await retry({ all: true }), 1, 'without the delivery filter, at-most-once runs are retried too');
});
