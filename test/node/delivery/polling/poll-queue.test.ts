import assert from 'node:assert/strict';
import { test } from 'node:test';
import { STOP_WAIT_MS } from '../../../../src/node/delivery/limits.ts';
import { PollQueue } from '../../../../src/node/delivery/polling/poll-queue.ts';
import { WorkerRegistry } from '../../../../src/node/delivery/polling/worker-registry.ts';
import { createSteppedClock } from '../../../support/stepped-clock.ts';
import { createWorkerPoll } from '../../../support/worker-poll-fixture.ts';

const COUNT = 1_200;
const VISITS_PER_POLL_MAX = 40;
const range = Array.from({ length: COUNT }, (_, at) => at);
const CALLBACK = { url: 'xcron://mail/send', method: 'POST', headers: {}, body: null };

/** Counts the steps of all iterators over sets and maps. */
async function countVisits(run: () => void | Promise<void>): Promise<number> {
  let visits = 0;
  const originals = [new Set().values(), new Map().values()].map((iterator) => {
    const prototype = Object.getPrototypeOf(iterator);
    const { next } = prototype;
    prototype.next = function () {
      visits += 1;
      return next.call(this);
    };
    return { prototype, next };
  });
  try {
    await run();
  } finally {
    for (const { prototype, next } of originals) prototype.next = next;
  }
  return visits;
}

async function assertLinear(run: () => void | Promise<void>): Promise<void> {
  const visits = await countVisits(run);
  assert.ok(visits <= VISITS_PER_POLL_MAX * COUNT, `${visits} visits for ${COUNT} polls`);
}

function createFixture() {
  const clock = createSteppedClock(0);
  const polls = new PollQueue(clock);
  const responses = new Map<string, number>();
  const outcomes: string[] = [];
  const wait = (id: string, take: number, jobs?: readonly string[], workerPollId = `mail ${id}`) =>
    polls.wait({
      ...{ receiver: 'mail', ids: [id, workerPollId], jobs, take, waitMs: 10_000, relay: 'n1' },
      isReachable: () => true,
      respond: (leased) => responses.set(id, leased.length),
    });
  const add = (key: string, poll?: readonly string[]) =>
    polls.add('mail', {
      request: {
        ...CALLBACK,
        key,
        taskId: key,
        executionId: `${key}-1`,
        scheduledAtMs: 0,
        attempt: 1,
        term: 1,
        atMostOnce: false,
        timeoutMs: 30_000,
        lease: { id: key, run: 1, attempt: 1, poll },
      },
      mayStillSend: () => true,
      settled: ({ kind }) => outcomes.push(kind),
    });
  return { clock, polls, responses, outcomes, wait, add };
}

test('abandoning a poll visits no other poll or job', async () => {
  const { polls, responses, outcomes, wait, add } = createFixture();
  for (const at of range) wait(`served-${at}`, 1);
  for (const at of range) add(`job-${at}`);
  await null;
  for (const at of range) wait(`idle-${at}`, 1);
  await assertLinear(() => {
    for (const at of range) polls.abandon([`idle-${at}`, `mail served-${at}`]);
  });
  assert.equal(responses.size, 2 * COUNT);
  assert.deepEqual(outcomes, Array(COUNT).fill('withheld'));
});

test("all polls with a worker's id are abandoned", () => {
  const { polls, responses, wait } = createFixture();
  for (const id of ['first', 'copy']) wait(id, 1, undefined, 'mail same');
  wait('other', 1);
  polls.abandon(['mail same']);
  assert.deepEqual([...responses.keys()], ['first', 'copy']);
});

test('a claim visits neither heartbeats, the offers for other job types, nor other claims', async () => {
  const { polls, responses, wait, add } = createFixture();
  for (const at of range) wait(`heartbeat-${at}`, 0, ['send']);
  for (const at of range) wait(`other-${at}`, 1, ['export']);
  for (const at of range) wait(`offer-${at}`, 1, ['send']);
  await assertLinear(async () => {
    const reservations = range.map(() => polls.reserve('mail', 'send', CALLBACK, false));
    for (const [at, reservation] of reservations.entries()) {
      reservation?.settle(true);
      add(`job-${at}`, reservation?.ids);
    }
    await null;
  });
  assert.deepEqual(
    [...responses],
    range.map((at) => [`offer-${at}`, 1]),
  );
});

test('a claim reserves the oldest offer that accepts it, whatever else its worker declares', () => {
  const { polls, wait } = createFixture();
  wait('a', 1, ['send']);
  wait('b', 1, ['export', 'send']);
  wait('c', 1, ['send']);
  const reserved = [1, 2, 3, 4].map(() => polls.reserve('mail', 'send', CALLBACK, false)?.ids[0]);
  assert.deepEqual(reserved, ['a', 'b', 'c', undefined]);
});

test('a poll visits no other worker of its name', async () => {
  const { polls } = createFixture();
  await assertLinear(() => {
    for (const at of range) polls.recordPoll(createWorkerPoll({ worker: `w${at}` }))(0);
  });
});

test('the search for a silent attempt visits no other lease', async () => {
  const clock = createSteppedClock(0);
  const registry = new WorkerRegistry(clock);
  const attempts = range.map((at) => ({ taskId: `${at}`, run: 1, attempt: 1 }));
  const registration = registry.recordPoll(createWorkerPoll({ take: 1 }));
  for (const attempt of attempts) registration.addLease(attempt.taskId, attempt);
  registration.end(COUNT);
  registry.forgetLeases(['0']);
  clock.pass(3_600_000);
  await assertLinear(() => {
    for (const [at, attempt] of attempts.entries()) assert.equal(registry.silenceOf([attempt])[0]?.hasHolder, at > 0);
  });
});

test('a stop ends a poll soon, although the job that was claimed for it never arrives', () => {
  for (const isStopFirst of [true, false]) {
    const { clock, polls, responses, wait } = createFixture();
    const stop = wait('mixed', 1);
    const { settle } = polls.reserve('mail', null, CALLBACK, false);
    for (const step of isStopFirst ? [stop, settle] : [settle, stop]) step(true);
    assert.equal(responses.size, 0);
    clock.pass(STOP_WAIT_MS);
    assert.deepEqual([...responses], [['mixed', 0]]);
  }
});
