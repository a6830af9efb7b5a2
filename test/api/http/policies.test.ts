import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTestServer, jsonBodyOf } from './test-server.ts';

const TASK = { schedule: '0 9 * * *', callback: { url: 'https://example.com/hook' } };
const POLICIES = {
  misfire: 'all',
  misfire_max: 5,
  overlap: 'queue',
  dst: 'skip',
  starts_at: '2027-01-01T00:00:00.000Z',
  ends_at: '2029-01-01T00:00:00.000Z',
  max_runs: 100,
  except: ['2027-12-24/2027-12-26', '2028-01-01'],
  jitter: '5m',
};

test('task policies are returned as given, and can be changed or cleared individually', async () => {
  const server = createTestServer();
  const created = jsonBodyOf(await server.inject('POST', '/v1/tasks', { json: { ...TASK, ...POLICIES } }));
  for (const [field, value] of Object.entries(POLICIES)) assert.deepEqual(created[field], value, field);

  const path = `/v1/tasks/${created.id}`;
  const changed = jsonBodyOf(
    await server.inject('PATCH', path, { json: { jitter: null, max_runs: null, except: null } }),
  );
  assert.deepEqual([changed.jitter, changed.max_runs, changed.except], [null, null, []]);
  assert.equal(changed.ends_at, POLICIES.ends_at);
  // Values that were read can be sent back unchanged.
  const { misfire_max, starts_at, ends_at, except } = changed;
  const same = jsonBodyOf(await server.inject('PATCH', path, { json: { misfire_max, starts_at, ends_at, except } }));
  assert.equal(same.next_at, changed.next_at);
});

test('an invalid task policy is rejected with the path of its field', async () => {
  const server = createTestServer();
  const cases: readonly (readonly [fields: object, path: string])[] = [
    [{ except: ['2027-02-30'] }, '/except/0'],
    [{ except: ['2027-12-26/2027-12-24'] }, '/except/0'],
    [{ starts_at: 'tomorrow' }, '/starts_at'],
    [{ ends_at: '2020-01-01T00:00:00Z' }, '/ends_at'],
    [{ jitter: '25h' }, '/jitter'],
    [{ max_runs: 0 }, '/max_runs'],
    [{ schedule: '2030-01-01T00:00:00Z', jitter: '5m' }, '/jitter'],
    [{ overlap: 'forbid' }, '/overlap'],
  ];
  for (const [fields, path] of cases) {
    const response = await server.inject('POST', '/v1/tasks', { json: { ...TASK, ...fields } });
    assert.ok(response.status >= 400, `${JSON.stringify(fields)} was accepted`);
    assert.equal((response.json as { errors: { path: string }[] }).errors[0]?.path, path, response.text);
  }
});

test('a schedule preview skips excluded days', async () => {
  const query = new URLSearchParams({
    format: '0 9 * * *',
    from: '2027-01-01T00:00:00Z',
    count: '3',
    except: '2027-01-02',
  });
  const response = await createTestServer().inject('GET', `/v1/schedule/preview?${query}`);
  const { next } = response.json as { next: { at: string }[] };
  assert.deepEqual(
    next.map(({ at }) => at.slice(0, 10)),
    ['2027-01-01', '2027-01-03', '2027-01-04'],
  );
});
