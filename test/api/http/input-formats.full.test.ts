import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CALLBACK_BODY_BYTES_MAX } from '../../../src/api/http/limits.ts';
import { DECISION_BYTES_MAX } from '../../../src/node/replication/limits.ts';
import { createTestServer } from './test-server.ts';

const url = 'https://example.com/';
const CSV = '"0001","a","b","c","d","e","fg"\n'.repeat(3_000);

function setUp() {
  const api = createTestServer();
  const send = async (method: 'POST' | 'PUT' | 'PATCH', path: string, json: object) => {
    const { status, text } = await api.inject(method, `/v1/tasks${path}`, { json });
    return { status, text, json: JSON.parse(text) };
  };
  const create = (fields: object) => send('POST', '', { schedule: '@hourly', callback: { url }, ...fields });
  return { api, send, create };
}

test('duration fields accept days, weeks and several units, and responses use one unit', async () => {
  const fields = { give_up_after: '2d', timeout: '1m30s', retry: { backoff_max: '1.5m' }, history: { age: '2w' } };
  const { json } = await setUp().create(fields);
  assert.deepEqual(
    [json.give_up_after, json.timeout, json.retry?.backoff_max, json.history?.age],
    ['48h', '90s', '90s', '14d'],
  );
});

test('a YAML timestamp is accepted as a bound and as a schedule, but only with an offset', async () => {
  const { create } = setUp();
  const at = '2027-03-01T00:00:00.000Z';
  for (const text of [
    '2027-03-01 00:00:00Z',
    '2027-2-28 19:00:00.00 -5',
    '2027-03-01t5:30:00+05:30',
    '2027-03-01  00:00:00 Z',
  ]) {
    assert.equal((await create({ starts_at: text })).json.starts_at, at, text);
    const { json } = await create({ schedule: text });
    assert.deepEqual([json.next_at, json.schedule.includes(' ')], [at, false], text);
  }
  assert.match((await create({ starts_at: '2027-03-01 9:00:00.5' })).text, /needs the offset/);
  assert.match((await create({ schedule: '2027-02-30 09:00:00Z' })).text, /no day 30/);
  assert.match((await create({ schedule: 'TZ=Asia/Tokyo 2027-03-01 09:00:00Z' })).text, /has its own offset/);
});

test('a recurring schedule in words gets advice for a recurring schedule', async () => {
  const { create } = setUp();
  for (const [schedule, advice] of [
    ['every day at 9am', 'Write "0 9 * * *"'],
    ['Every Monday at 5:30 pm', 'Write "30 17 * * MON"'],
    ['weekdays at 12am', 'Write "0 0 * * MON-FRI"'],
    ['every 5 minutes', 'Write "@every 5 minutes"'],
    ['every other week', 'For a recurring schedule'],
  ] as const) {
    const { detail } = (await create({ schedule })).json;
    assert.ok(detail.includes(advice) && !detail.includes('single time'), detail);
  }
});

test('96,000 bytes of quoted CSV are accepted as a body on every route', async () => {
  const { create, send } = setUp();
  const task = { schedule: '@hourly', callback: { url, body: CSV } };
  const responses = [
    await create({ ...task, key: 'a' }),
    await send('PUT', '/key:b', task),
    await send('PATCH', '/key:a', { callback: { body: `${CSV}x` } }),
    await send('POST', '/key:a/run', { body: CSV }),
    await send('POST', '/bulk', { tasks: [{ ...task, key: 'c' }] }),
    await create({ callback: { url: 'xcron://mail/import', body: { job: 'import', data: CSV } } }),
  ];
  for (const { status, text } of responses) assert.ok(status < 300 && !text.includes('too_large'), text.slice(0, 300));
});

test('the body limit is exact, and an accepted body fits into a log entry', async () => {
  const { api, create } = setUp();
  const createWith = (body: string) => create({ callback: { url, body } });
  for (const character of ['x', '"', '\\', '\n', '\u0001']) {
    // The limit of 0.3.0.
    assert.equal((await createWith(character.repeat(128 * 1_024))).status, 201);
    const room = CALLBACK_BODY_BYTES_MAX - '""'.length;
    const width = JSON.stringify(character).length - '""'.length;
    const largest = character.repeat(Math.floor(room / width)) + 'x'.repeat(room % width);
    assert.equal((await createWith(largest)).status, 201);
    assert.match((await createWith(`${largest}x`)).text, /has 787457 bytes.*docs\/jobs.md#large-payloads/);
  }
  for (const { definition } of api.node.tasks.values())
    assert.ok(JSON.stringify(definition).length < DECISION_BYTES_MAX);
});

test("a backfill range accepts durations, and dates in the task's time zone", async () => {
  const { create, send } = setUp();
  await create({ key: 'a', timezone: 'Asia/Tokyo' });
  const backfill = async (range: object) => (await send('POST', '/key:a/backfill', { ...range, dry_run: true })).json;
  const { matched, first } = await backfill({ from: '2026-12-01', to: '2026-12-02' });
  assert.deepEqual([matched, first], [48, '2026-11-30T15:00:00.000Z']);
  assert.equal((await backfill({ from: '1w', to: '1d12h' })).matched, 132);
  assert.equal((await backfill({ from: '2026-12-01 00:00:00 +1', to: '2026-12-01T00:00Z' })).matched, 1);
  assert.match((await backfill({ from: 'yesterday' })).detail, /must be a duration such as/);
});
