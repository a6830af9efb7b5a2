import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { XcronError } from '../../../src/client/errors.ts';
import { toEnqueuedJob } from '../../../src/client/jobs/job-result.ts';
import { JOB_WAITER } from '../../../src/client/jobs/job-task-client.ts';
import { createJobWaiter } from '../../../src/client/jobs/job-waiter.ts';

/** A request for results that has no response yet. */
interface OpenPoll {
  readonly jobs: readonly { readonly id: string; readonly run: number }[];
  readonly waitMs: number;
  respond(items?: readonly object[]): void;
  fail(error: unknown): void;
}

/** A client whose polls stay open until the test ends them. */
function createClient(closing?: AbortSignal) {
  const polls = new Set<OpenPoll>();
  const sent = { ids: 0, pollsMax: 0 };
  const call = ({ text, waitMs }: { text: string; waitMs: number }, { signal }: { signal: AbortSignal }) =>
    new Promise((resolve, reject) => {
      const { jobs } = JSON.parse(text);
      const respond = (items = []) => polls.delete(poll) && resolve({ json: { items, retry_after_ms: 0 } });
      const fail = (error) => polls.delete(poll) && reject(error);
      const poll: OpenPoll = { jobs, waitMs, respond, fail };
      signal.addEventListener('abort', () => fail(signal.reason));
      sent.ids += jobs.length;
      sent.pollsMax = Math.max(sent.pollsMax, polls.add(poll).size);
    });
  const client = { [JOB_WAITER]: createJobWaiter('/v1/jobs/results', call, closing) };
  const result = (id: number | string, options?: { signal?: AbortSignal; timeout?: number | string }) =>
    toEnqueuedJob(client, 'a:b', { id: `${id}`, run: 1, next_at: null }).result(options);
  async function endPolls(end: (poll: OpenPoll) => void): Promise<void> {
    await setImmediate();
    for (const poll of [...polls]) end(poll);
    await setImmediate();
  }
  return { polls, sent, result, endPolls };
}

const succeed = ({ jobs, respond }) =>
  respond(jobs.map(({ id }, index) => ({ index, outcome: 'succeeded', result: Number(id) })));

test('10,000 calls that are added one by one share a few polls, and each job is sent a few times', async () => {
  const { polls, sent, result, endPolls } = createClient();
  const results = [];
  for (let id = 0; id < 10_000; id += 1) {
    results.push(result(id));
    await null;
    if (id % 500 === 499) await endPolls((poll) => poll.waitMs < 2_000 && poll.respond());
  }
  assert.ok(sent.ids < 50_000, `${sent.ids} ids`);
  for (const _ of [1, 2, 3]) await endPolls((poll) => poll.respond());
  assert.ok([...polls].every(({ waitMs }) => waitMs >= 2_000 && waitMs <= 10_000));
  while (polls.size > 0) await endPolls(succeed);
  assert.deepEqual(await Promise.all(results), [...results.keys()]);
  assert.ok(sent.pollsMax <= 8, `${sent.pollsMax} polls`);
});

test('a poll ends when its last call is aborted', async () => {
  const { polls, result } = createClient();
  const controllers = [new AbortController(), new AbortController()];
  const calls = controllers.map(({ signal }, id) => assert.rejects(result(id, { signal }), { name: 'AbortError' }));
  for (const controller of controllers) {
    await setImmediate();
    assert.equal(polls.size, 1);
    controller.abort();
  }
  await Promise.all(calls);
  await setImmediate();
  assert.equal(polls.size, 0);
});

test('a call outlasts an outage, but not a 401 or the end of its client', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const closing = new AbortController();
  const { polls, result, endPolls } = createClient(closing.signal);
  const refused = assert.rejects(result(1), { status: 401 });
  await endPolls(({ fail }) => fail(new XcronError('no node is reachable', {})));
  assert.equal(polls.size, 0);
  t.mock.timers.tick(1_000);
  await endPolls(({ fail }) => fail(new XcronError('no token', { status: 401 })));
  await refused;

  const closed = assert.rejects(result(2), { code: 'node_stopped' });
  closing.abort(new XcronError('stopped', { code: 'node_stopped' }));
  await endPolls(({ fail }) => fail(closing.signal.reason));
  await closed;
});

test('the error for a deleted job names the option retention', async () => {
  const { result, endPolls } = createClient();
  const deleted = assert.rejects(result(1), { code: 'task_not_found', status: 404, message: /deleted.*retention/ });
  await endPolls(({ respond }) => respond([{ index: 0, outcome: 'not_found' }]));
  await deleted;
});
