import { test } from 'node:test';
import { simulateYear } from '../sim/year/simulate-year.ts';
import { SEED_OFFSET } from '../support/seeds.ts';

/** A full year with 1,000 tasks takes 15 minutes of CPU time: `YEAR_TASKS=1000 YEAR_DAYS=365`. */
const { YEAR_TASKS = '100', YEAR_DAYS = '60', YEAR_SEED = '4' } = process.env;

test('despite downtime and clock skew, every task fires when a naive reference model predicts', async () => {
  await simulateYear({ seed: SEED_OFFSET + Number(YEAR_SEED), tasks: Number(YEAR_TASKS), days: Number(YEAR_DAYS) });
});
