import assert from 'node:assert/strict';
import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { WaitingRequests } from '../../../../src/api/http/connections/waiting-requests.ts';
import { AWAITED_JOBS_MAX } from '../../../../src/api/http/limits.ts';

const untilAborted = async (signal: AbortSignal): Promise<void> => void (await once(signal, 'abort'));

test('waits are limited, a closed connection frees its slot, and a shutdown ends all waits', async () => {
  const requests = new WaitingRequests(1);
  const connection = new PassThrough();
  const first = requests.run(connection, untilAborted);
  assert.equal(await requests.run(new PassThrough(), untilAborted), false);
  connection.destroy();
  assert.equal(await first, true);
  const second = requests.run(new PassThrough(), untilAborted);
  requests.endAll();
  assert.equal(await second, true);
  assert.equal(await requests.run(new PassThrough(), () => assert.fail('waited during the shutdown')), true);
});

test('the awaited jobs of all requests have a limit, which does not affect other requests', async () => {
  const requests = new WaitingRequests(10);
  const run = (jobCount?: number) => requests.run(new PassThrough(), async () => {}, jobCount);
  assert.deepEqual(await Promise.all([run(AWAITED_JOBS_MAX), run(1), run()]), [true, false, true]);
  assert.equal(await run(AWAITED_JOBS_MAX), true);
});
