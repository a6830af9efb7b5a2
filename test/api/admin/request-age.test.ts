import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RequestAgeBound } from '../../../src/api/admin/request-age.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';

test('a request is as old as the last ping that was answered before it, even within one read', async () => {
  const clock = createSteppedClock(0);
  const age = new RequestAgeBound(clock);
  const pongs = [];
  const connection = { flush: () => new Promise((resolve) => pongs.push(resolve)) };
  for (const ms of [6_000, 5_000]) {
    clock.stall(ms);
    age.ping(connection);
  }
  const ages = [age.measureMs()];
  for (const pong of pongs) {
    pong();
    ages.push(age.measureMs());
  }
  assert.deepEqual(await Promise.all(ages), [11_000, 5_000, 0]);
  clock.stall(60_000);
  age.onConnected();
  assert.equal(await age.measureMs(), 0);
});
