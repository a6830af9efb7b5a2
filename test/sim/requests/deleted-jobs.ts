import assert from 'node:assert/strict';
import { type Clock, sleep } from '../../../src/lib/base/clock.ts';
import type { Random } from '../../../src/sim/random.ts';
import { field, writeItem } from './subjects.ts';
import type { UnreliableCaller } from './unreliable-caller.ts';

/**
 * Enqueues and cancels a job with the shortest retention. It must be deleted, but not early (J6), and a call that is
 * repeated after that must get its receipt and create no job (J3).
 */
export async function checkDeletedJobs(name: string, caller: UnreliableCaller, clock: Clock, random: Random) {
  const identity = random.pick([{}, { key: name }, { idempotency_key: name }, { key: name, if_exists: 'keep' }]);
  const options = { retention: '1m', tags: [name] };
  const job = { app: 'shop', job: 'brief', delay: '1h', options, request_id: name, ...identity };
  const headers = { 'xcron-generated-ids': String(random.chance(0.5)) };
  const enqueue = (item: object) =>
    writeItem(caller, { method: 'POST', path: '/v1/jobs', json: { jobs: [item] }, headers });

  const { id } = await enqueue(job);
  const cancelledFromMs = clock.nowMs();
  assert.equal((await caller.write({ method: 'DELETE', path: `/v1/tasks/${id}` })).status, 200);
  while ((await caller.read(`/v1/tasks/${id}`)).status !== 404) await sleep(clock, 2_000);
  assert.ok(clock.nowMs() >= cancelledFromMs + 60_000, `the job of ${name} was deleted early`);

  assert.deepEqual(await enqueue(job), { id, run: 1, next_at: null });
  if ('idempotency_key' in identity)
    assert.deepEqual(await enqueue({ ...job, request_id: `${name}-2` }), {
      id,
      run: 1,
      next_at: null,
      duplicate: true,
    });
  assert.deepEqual(field(await caller.read(`/v1/tasks?tag=${name}`), 'items'), []);
}
