import { test } from 'node:test';
import { simulateYear } from './simulate-year.ts';

test('over a month with an outage and a wrong clock, every task fires when a naive model says it should', async () => {
  await simulateYear({ seed: 1, tasks: 30, days: 30 });
});
