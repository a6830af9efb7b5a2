import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backpressureError } from '../../../../../src/api/http/responses/api-error.ts';
import { jobViewRoutes } from '../../../../../src/api/http/routes/jobs/job-views.ts';

test('a list of jobs stops growing while clients have not read other responses', async () => {
  const node = { read: async () => ({ ok: true, value: { rows: [], through: '1' } }), view: async () => [] };
  const responseBudget = { isFull: true, add() {} };
  const route = jobViewRoutes.find(({ id }) => id === 'listJobs');
  assert.deepEqual(await route?.handle({ query: {} } as never, { node, responseBudget } as never), backpressureError());
});
