import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import {
  type CalendarContent,
  decodeCalendar,
  encodeCalendar,
  parseCalendarDays,
} from '../../../src/schedule/calendars/calendar-content.ts';
import { CALENDARS_EVENTS_CHARS_MAX } from '../../../src/tasks/cluster/named-limits.ts';
import { createTestServer } from '../../api/http/test-server.ts';
import { startMemoryCluster } from '../../harness/memory-cluster.ts';
import { createManualClock } from '../../sim/year/manual-clock.ts';

/** Starts a node on Saturday, 6 February 2027, shortly before 09:00. */
async function startNode(t: TestContext) {
  const clock = createManualClock(Date.parse('2027-02-06T08:58:00Z'));
  const cluster = startMemoryCluster(['n1'], clock);
  async function settle<T>(pending: Promise<T>): Promise<T> {
    let isDone = false;
    const result = pending.finally(() => {
      isDone = true;
    });
    while (!isDone) await clock.advance(1);
    return result;
  }
  t.after(() => settle(cluster.stop()));
  let leader = cluster.leader();
  for (; leader === undefined; leader = cluster.leader()) await clock.advance(50);
  const { node } = leader;
  const { inject } = createTestServer({ node, clock, token: null });
  return {
    clock,
    cluster,
    node,
    request: async (...args: Parameters<typeof inject>) => (await settle(inject(...args))).json,
    async setCalendar(name: string, content: CalendarContent) {
      const operation = { type: 'set-calendar', name, days: encodeCalendar(content) } as const;
      assert.equal((await settle(node.operate(operation, { by: 'test' }, null))).outcome, 'done');
      while (node.view('calendars').changing.length > 0) await clock.advance(1);
    },
  };
}

const daysOff = parseCalendarDays('2027-02-08');

test('an extra workday moves a pending run, and the preview, the forecast and the report agree', async (t) => {
  const { clock, cluster, request, setCalendar } = await startNode(t);
  await setCalendar('office', { daysOff, workdays: [], events: [] });
  const task = { schedule: '0 9 6 * *', timezone: 'UTC', except: ['office'], otherwise: 'next_workday' };
  const path = '/v1/tasks/key:pay';
  const created = await request('PUT', path, { json: { ...task, callback: { url: 'https://api.example/pay' } } });
  assert.partialDeepStrictEqual(created, { next_at: '2027-02-09T09:00:00.000Z' });

  await setCalendar('office', { daysOff, workdays: parseCalendarDays('2027-02-06'), events: [] });
  const at = '2027-02-06T09:00:00.000Z';
  assert.partialDeepStrictEqual(await request('GET', path), { next_at: at });
  assert.partialDeepStrictEqual(await request('GET', `${path}/preview?count=1`), {
    next: [{ at, note: 'workdays: 2027-02-06 is an extra workday' }],
  });
  const { minutes } = (await request('GET', '/v1/schedule/forecast')) as { readonly minutes: readonly number[] };
  assert.equal(minutes.indexOf(1), 2);

  await clock.advance(Date.parse(at) + 60_000 - clock.nowMs());
  assert.equal(cluster.sent.length, 1);
  // The run was sent, so it does not return when the workday is removed.
  await setCalendar('office', { daysOff, workdays: [], events: [] });
  assert.partialDeepStrictEqual(await request('GET', path), { next_at: '2027-03-08T09:00:00.000Z' });
  assert.partialDeepStrictEqual(await request('GET', '/v1/report?key=pay'), {
    items: [{ total: { due: 1, succeeded: 1 } }],
  });
});

test('when the space for event names is used up, a calendar is stored with its days only', async (t) => {
  const { node, setCalendar } = await startNode(t);
  const events = Array.from({ length: 150 }, (_, at) => ({
    name: String(at).padEnd(80, 'x'),
    kind: 'day_off' as const,
    days: daysOff,
  }));
  const content = { daysOff, workdays: parseCalendarDays('2027-02-06'), events };
  const fitting = Math.floor(CALENDARS_EVENTS_CHARS_MAX / encodeCalendar(content).length);
  for (let at = 0; at <= fitting; at += 1) await setCalendar(`c${at}`, content);
  const read = (at: number) => decodeCalendar(node.view('calendars').days[`c${at}`] ?? '');
  assert.deepEqual(read(fitting - 1), content);
  assert.deepEqual(read(fitting), { ...content, events: [] });
});
