import assert from 'node:assert/strict';
import { TASK_HISTORY_RECORDS_MAX } from '../../../src/tasks/limits.ts';
import { RELEASED_VERSIONS } from '../../checks/released/checkout.ts';
import { type CallOptions, call } from '../../harness/call.ts';
import { YEARLY_TASK } from '../../harness/client.ts';
import { DISTANT_CRON } from '../../harness/schedules.ts';
import { until } from '../../harness/wait.ts';
import type { Fixture } from './fixtures.ts';
import { type ReleasedNode, writeOnSingleNode } from './single-node.ts';

const EVERY_SECOND = '* * * * * *';
const ACTIVE_FIELDS = { jitter: '1s', except: ['2099-12-24'], expect: { within: '1h' } };
const DAY_MS = 86_400_000;
const TIMEOUT_MS = 120_000;

interface History {
  readonly unfinishedIds: readonly string[];
  /** A task that still runs every two seconds, with jitter and days off where they exist. */
  readonly activeId: string;
}

export const VARIED_HISTORIES: readonly Fixture<History>[] = RELEASED_VERSIONS.map(({ commit }) => ({
  name: `history-${commit}`,
  commit,
  write: writeOnSingleNode(writeVariedHistory),
}));

/**
 * Makes a node of any release write many kinds of events, above all those that have a rule in `old-entries/rules.ts`.
 * Each step needs the entry version in its condition.
 */
async function writeVariedHistory({ url, entryVersion: version, target: sink }: ReleasedNode): Promise<History> {
  const request = async (method: CallOptions['method'], path: string, body: object = {}) => {
    const response = await call({ method, url: url + path, timeoutMs: TIMEOUT_MS, ...(method !== 'GET' && { body }) });
    assert.ok(response.kind === 'answered' && response.status < 300, `${path}: ${JSON.stringify(response)}`);
    return response.value;
  };
  const create = async (schedule: string, path: string, more: object = {}): Promise<string> =>
    String((await request('POST', '/v1/tasks', { schedule, callback: { url: sink.url + path }, ...more })).id);
  const waitForRun = (id: string, state: string): Promise<void> =>
    until(
      async () => JSON.stringify(await request('GET', `/v1/tasks/${id}/executions`)).includes(`"state":"${state}"`),
      () => `no run of task ${id} is ${state}`,
      TIMEOUT_MS,
    );
  const waitForRequests = (id: string, count: number): Promise<void> =>
    until(
      () => sink.received.filter(({ taskId }) => taskId === id).length >= count,
      () => `task ${id} has not sent ${count} requests`,
      TIMEOUT_MS,
    );
  // The earliest releases start at a lower level.
  await until(
    async () => {
      if (version < 8) return true;
      const response = await call({ method: 'PUT', url: `${url}/v1/tasks/key:first`, body: YEARLY_TASK });
      return response.kind === 'answered' && response.status === 201;
    },
    () => 'the node does not accept a key',
    TIMEOUT_MS,
  );
  const inMs = (ms: number): string => new Date(Date.now() + ms).toISOString();
  const slowRetry = { attempts: 10, backoff: '1m' };

  const healthy = await create(EVERY_SECOND, '/ok', version >= 9 ? { key: 'healthy', expect: { within: '1h' } } : {});
  const failing = await create(EVERY_SECOND, '/fail', {
    retry: slowRetry,
    ...(version >= 8 && { overlap: 'replace' }),
  });
  const done = await create(inMs(-500), '/ok');
  const dead = await create(inMs(0), '/fail', { retry: { attempts: 1 } });
  const active = await create('*/2 * * * * *', '/ok', version >= 9 ? ACTIVE_FIELDS : {});
  const slow = await create(inMs(0), '/slow');
  await waitForRequests(slow, 1);
  // On a slow machine, the task may have completed.
  await call({ method: 'DELETE', url: `${url}/v1/tasks/${slow}` });
  const edited = await create('0 3 * * *', '/ok', version >= 8 ? { key: 'edited' } : {});
  await request('POST', `/v1/tasks/${edited}/pause`);
  for (let edit = 0; edit <= TASK_HISTORY_RECORDS_MAX; edit += 1)
    await request('PATCH', `/v1/tasks/${edited}`, { name: `edit ${edit}` });
  await request('PATCH', `/v1/tasks/${edited}`, { schedule: '0 0 3 * * *' });
  await request('POST', `/v1/tasks/${edited}/resume`);
  await waitForRun(done, 'succeeded');
  await waitForRun(dead, 'failed');
  if (version >= 8) await request('POST', `/v1/tasks/${dead}/executions/1/retry`);
  if (version >= 9) {
    await request('POST', `/v1/tasks/${edited}/backfill`, { from: inMs(-2 * DAY_MS), to: inMs(-1_000) });
    await waitForRun(edited, 'succeeded');
  }
  if (version >= 11) {
    const job = { app: 'shop', job: 'reindex', key: 'user-7', delay: '1h' };
    for (const data of [1, 2]) await request('POST', '/v1/jobs', { jobs: [{ ...job, data }] });
    for (const action of ['pause', 'resume'])
      await request('POST', `/v1/cluster/${action}-jobs`, { app: job.app, job: job.job });
  }
  await waitForRequests(failing, 2);
  await waitForRun(healthy, 'succeeded');
  for (const id of [healthy, failing]) await request('POST', `/v1/tasks/${id}/pause`);
  await request('POST', `/v1/tasks/${healthy}/resume`);
  await request('PATCH', `/v1/tasks/${healthy}`, { schedule: DISTANT_CRON });
  return { unfinishedIds: [healthy, failing, edited, active], activeId: active };
}
