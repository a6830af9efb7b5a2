import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PollQueue } from '../../../../src/node/delivery/polling/poll-queue.ts';
import { createManualClock } from '../../../api/http/manual-clock.ts';
import { createWorkerPoll } from '../../../support/worker-poll-fixture.ts';

test('a namespace that declares too many job types affects neither its connected workers nor other namespaces', () => {
  const polls = new PollQueue(createManualClock());
  const jobs = Array.from({ length: 1_000 }, (_, at) => `job${at}`);
  const pollOf = (receiver: string) => createWorkerPoll({ receiver, jobs });
  for (let at = 0; at < 100; at += 1) polls.recordPoll(pollOf(`app${at}.shop`));
  assert.deepEqual(
    ['new.shop', 'app0.shop', 'new.other'].map((receiver) => polls.hasCapacityFor(pollOf(receiver))),
    [false, true, true],
  );
});
