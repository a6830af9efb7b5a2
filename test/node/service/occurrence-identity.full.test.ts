import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { buildRequestHeaders } from '../../../src/node/delivery/http/callback-headers.ts';
import { createRandom } from '../../../src/sim/random.ts';
import { jsonBodyOf } from '../../api/http/test-server.ts';
import { type ServedCluster, serveCluster } from '../../harness/served-cluster.ts';

/**
 * An occurrence keeps its identity and its outcome across edits, calendar uploads and backfills. Each scenario runs on
 * one node, and on three nodes whose leader is killed after each change and again before the next due time.
 */

const TASK = '/v1/tasks/key:job';
const CALENDAR = '/v1/calendars/office';
const JOB_URL = 'https://jobs.example/run';
const ALERT_URL = 'https://alerts.example/hook';

/** Parses a time in UTC, such as `2027-01-15T09:00`. */
const utc = (time: string): number => Date.parse(`${time}Z`);
const iso = (time: string): string => new Date(utc(time)).toISOString();

type Json = Readonly<Record<string, unknown>>;
type Method = Parameters<ServedCluster['request']>[0];

/** The steps of a scenario. All of them go through the HTTP API. */
function createSteps(served: ServedCluster, hasFailover: boolean) {
  const { cluster, clock } = served;
  const failover = async (): Promise<void> => {
    if (hasFailover) await served.loseLeader();
  };
  async function send(method: Method, path: string, json?: unknown): Promise<Json> {
    const response = await served.request(method, path, { json });
    assert.ok(response.status < 300, `${method} ${path}: ${response.text}`);
    return jsonBodyOf(response);
  }
  async function change(method: Method, path: string, json?: unknown): Promise<Json> {
    const body = await send(method, path, json);
    await failover();
    return body;
  }
  const taskOf = (fields: object) => ({ callback: { url: JOB_URL }, on_failure: { url: ALERT_URL }, ...fields });
  const requestsTo = (url: string) => cluster.sent.filter(({ request }) => request.url === url);
  return {
    served,
    send,
    /** Sends a request, and then kills the leader of a cluster. */
    change,
    failover,
    create: (fields: object) => send('PUT', TASK, taskOf(fields)),
    replace: (fields: object) => change('PUT', TASK, taskOf(fields)),
    async backfill(from: string, to: string): Promise<Json> {
      const body = await change('POST', `${TASK}/backfill`, { from: iso(from), to: iso(to) });
      await clock.advance(5_000);
      return body;
    },
    async visit(...times: readonly string[]): Promise<void> {
      for (const time of times) await served.advanceTo(utc(time));
    },
    /** The due time of each run that reached the job. A retry after a failover is not a second run. */
    runs: () =>
      requestsTo(JOB_URL)
        .map(({ request }) => request)
        .filter(
          ({ executionId, attempt }, at, all) =>
            attempt === 1 || all.findIndex((other) => other.executionId === executionId) === at,
        )
        .map(({ scheduledAtMs }) => new Date(scheduledAtMs).toISOString()),
    /** The reason of each notification. Attempts of the same notification count once. */
    alerts: () =>
      [...new Map(requestsTo(ALERT_URL).map(({ request }) => [request.executionId, request.body])).values()].map(
        (body) => (JSON.parse(body ?? '') as Json).reason,
      ),
    /** The value of a header in every request to the job. */
    headers: (name: string) =>
      requestsTo(JOB_URL).map(({ request, atMs }) => {
        const headers = buildRequestHeaders(request, atMs, 'test');
        return headers.includes(name) ? headers[headers.indexOf(name) + 1] : undefined;
      }),
    missed: async () => (await send('GET', '/v1/missed')).items as readonly Json[],
  };
}
type Steps = ReturnType<typeof createSteps>;

function scenario(title: string, start: string, run: (steps: Steps) => Promise<void>): void {
  for (const names of [['n1'], ['n1', 'n2', 'n3']]) {
    const hasFailover = names.length > 1;
    test(`${title} (${hasFailover ? 'three nodes with failovers' : 'one node'})`, async (t) => {
      // Election timeouts are random, and determine the task ids and thereby the jitter.
      const random = createRandom(1, title);
      t.mock.method(Math, 'random', () => random.next());
      const served = await serveCluster(names, utc(start));
      t.after(() => served.stop());
      await run(createSteps(served, hasFailover));
      assert.deepEqual(served.cluster.failures, []);
    });
  }
}

describe('an edit between the nominal time and the jittered due time', () => {
  /** Jitter depends on the task id, so this recreates the task until its delay leaves time for an edit. */
  async function createDelayedTask({ create, send }: Steps, fields: object): Promise<string> {
    for (;;) {
      const dueAt = String((await create({ schedule: '0 13 * * *', jitter: '50m', ...fields })).next_at);
      if (Date.parse(dueAt) >= utc('2027-01-05T13:10')) return dueAt;
      await send('DELETE', TASK);
    }
  }

  for (const [edit, before, patch] of [
    ['adds a day to except', {}, { except: ['2027-12-24'] }],
    ['changes ends_at', { ends_at: iso('2029-01-01T00:00') }, { ends_at: iso('2030-01-01T00:00') }],
    ['changes otherwise', { except: ['2027-12-24'] }, { otherwise: 'next_workday' }],
    ['changes the expression to one that still has 13:00', {}, { schedule: '0 13,20 * * *' }],
  ] as const) {
    scenario(`keeps the pending run if it ${edit}`, '2027-01-05T12:00', async (steps) => {
      const dueAt = await createDelayedTask(steps, before);
      await steps.visit('2027-01-05T13:00');
      assert.equal((await steps.change('PATCH', TASK, patch)).next_at, dueAt);
      await steps.visit('2027-01-05T13:05');
      await steps.failover();
      assert.deepEqual(steps.runs(), []);
      await steps.served.advanceTo(Date.parse(dueAt));
      await steps.visit('2027-01-05T14:00');
      assert.deepEqual(steps.runs(), [dueAt]);
      assert.deepEqual(await steps.missed(), []);
    });
  }
});

describe('a run that waits for the next workday', () => {
  const MONTH_END = { schedule: '0 17 L * *', otherwise: 'next_workday', expect: { within: '2h' } };

  /** Removes 31 December from the days off on the morning of 3 January, when its run is still pending. */
  async function replaceDaysOff(steps: Steps, source: 'calendar' | 'except'): Promise<void> {
    await steps.send('PUT', CALENDAR, ['2027-12-31']);
    const task = await steps.create({ ...MONTH_END, except: [source === 'calendar' ? 'office' : '2027-12-31'] });
    assert.equal(task.next_at, iso('2028-01-03T17:00'));
    await steps.visit('2027-12-31T17:00', '2028-01-03T08:00');
    if (source === 'calendar') await steps.change('PUT', CALENDAR, ['2028-12-25']);
    else await steps.change('PATCH', TASK, { except: ['2028-12-25'] });
    await steps.visit('2028-01-03T12:00');
    await steps.failover();
  }

  for (const [source, action] of [
    ['calendar', "the upload of next year's calendar"],
    ['except', 'an edit of except'],
  ] as const) {
    scenario(`is sent once after ${action}`, '2027-12-30T12:00', async (steps) => {
      await replaceDaysOff(steps, source);
      await steps.visit('2028-01-03T17:00', '2028-01-03T19:01');
      assert.deepEqual([steps.runs(), steps.alerts(), await steps.missed()], [[iso('2028-01-03T17:00')], [], []]);
    });

    scenario(`causes not_in_time if it hangs after ${action}`, '2027-12-30T12:00', async (steps) => {
      await replaceDaysOff(steps, source);
      steps.served.cluster.setTargetStatus(null);
      await steps.visit('2028-01-03T17:00', '2028-01-03T18:59');
      assert.deepEqual(steps.alerts(), []);
      await steps.visit('2028-01-03T19:01');
      assert.deepEqual(steps.alerts(), ['not_in_time']);
    });
  }

  scenario(
    "names January in xcron-nominal-at when January's run is on 1 February",
    '2027-01-29T12:00',
    async (steps) => {
      await steps.replace(MONTH_END);
      await steps.visit('2027-01-31T17:00');
      await steps.failover();
      await steps.visit('2027-02-01T17:00');
      assert.deepEqual(steps.headers('xcron-planned-at'), [iso('2027-02-01T17:00')]);
      assert.deepEqual(steps.headers('xcron-nominal-at'), [iso('2027-01-31T17:00')]);
    },
  );
});

describe('a holiday that is removed after its run succeeded on the previous workday', () => {
  async function removeHolidayAfterRun(steps: Steps, schedule: string): Promise<void> {
    await steps.send('PUT', CALENDAR, ['2027-01-15']);
    await steps.create({ schedule, except: ['office'], otherwise: 'previous_workday', expect: { within: '2h' } });
    await steps.visit('2027-01-14T09:00', '2027-01-14T12:00');
    assert.deepEqual(steps.runs(), [iso('2027-01-14T09:00')]);
    await steps.change('PUT', CALENDAR, ['2027-12-24']);
    await steps.visit('2027-01-14T17:00', '2027-01-15T08:00');
    await steps.failover();
    await steps.visit('2027-01-15T09:00', '2027-01-15T11:01');
  }

  scenario('causes no second run and no alert', '2027-01-13T12:00', async (steps) => {
    await removeHolidayAfterRun(steps, '0 9 15 * *');
    assert.deepEqual([steps.runs(), steps.alerts()], [[iso('2027-01-14T09:00')], []]);
  });

  scenario('leaves nothing for a backfill', '2027-01-13T12:00', async (steps) => {
    await removeHolidayAfterRun(steps, '0 9 15 * *');
    const { matched, ran_already } = await steps.backfill('2027-01-14T00:00', '2027-01-15T11:00');
    assert.deepEqual([matched, ran_already, steps.runs()], [0, 1, [iso('2027-01-14T09:00')]]);
  });

  scenario('keeps the second occurrence of that day', '2027-01-13T12:00', async (steps) => {
    await removeHolidayAfterRun(steps, '0 9,17 15 * *');
    await steps.visit('2027-01-15T17:00', '2027-01-15T19:01');
    assert.deepEqual([steps.runs(), steps.alerts()], [[iso('2027-01-14T09:00'), iso('2027-01-15T17:00')], []]);
  });
});

describe('a task that has used up max_runs', () => {
  for (const [edit, fields] of [
    ['jitter', { jitter: '1m' }],
    ['a day off', { except: ['2027-12-24'] }],
  ] as const) {
    scenario(`stays completed after a put with ${edit}`, '2027-01-04T08:00', async (steps) => {
      const task = { schedule: '0 9 * * *', max_runs: 2 };
      await steps.create(task);
      await steps.visit('2027-01-04T09:00', '2027-01-05T09:00', '2027-01-05T12:00');
      await steps.replace({ ...task, ...fields });
      await steps.visit('2027-01-06T08:00');
      await steps.failover();
      await steps.visit('2027-01-06T09:01', '2027-01-07T09:01');
      assert.deepEqual(steps.runs(), [iso('2027-01-04T09:00'), iso('2027-01-05T09:00')]);
      assert.equal((await steps.send('GET', TASK)).state, 'completed');
    });
  }
});

describe('a job that hangs', () => {
  for (const [field, value] of [
    ['except', ['2027-12-24']],
    ['ends_at', iso('2030-01-01T00:00')],
  ] as const) {
    scenario(`causes not_in_time after an edit of ${field}`, '2027-06-01T02:00', async (steps) => {
      steps.served.cluster.setTargetStatus(null);
      await steps.create({ schedule: '0 3 1 * *', expect: { succeeded_by: '07:00' } });
      await steps.visit('2027-06-01T03:00', '2027-06-01T05:00');
      await steps.change('PATCH', TASK, { [field]: value });
      await steps.visit('2027-06-01T06:50');
      await steps.failover();
      assert.deepEqual(steps.alerts(), []);
      await steps.visit('2027-06-01T07:01');
      assert.deepEqual(steps.alerts(), ['not_in_time']);
    });
  }
});

describe('a backfill', () => {
  scenario("of an old day does not hide that today's run is missing", '2027-06-10T02:00', async (steps) => {
    await steps.create({ schedule: '0 3 * * *', expect: { succeeded_by: '07:00' } });
    await steps.send('POST', `${TASK}/pause`);
    await steps.visit('2027-06-10T03:30');
    await steps.send('POST', `${TASK}/resume`);
    await steps.backfill('2027-06-01T00:00', '2027-06-02T00:00');
    await steps.visit('2027-06-10T06:00');
    await steps.failover();
    await steps.visit('2027-06-10T07:01');
    assert.deepEqual([steps.runs(), steps.alerts()], [[iso('2027-06-01T03:00')], ['not_in_time']]);
  });

  scenario("of 92 days does not hide that today's run succeeded", '2027-06-10T02:00', async (steps) => {
    await steps.create({ schedule: '0 3 * * *', expect: { within: '2h' } });
    await steps.visit('2027-06-10T03:00', '2027-06-10T03:30');
    await steps.backfill('2027-03-01T00:00', '2027-06-01T00:00');
    await steps.visit('2027-06-10T04:00');
    await steps.failover();
    await steps.visit('2027-06-10T04:30', '2027-06-10T05:01');
    assert.deepEqual([steps.runs().length, steps.alerts()], [93, []]);
  });

  scenario('of ten days that ran matches none after jitter is added', '2027-01-11T08:00', async (steps) => {
    const days = Array.from({ length: 10 }, (_, day) => `2027-01-${11 + day}T09:00`);
    await steps.create({ schedule: '0 9 * * *' });
    await steps.visit(...days, '2027-01-20T12:00');
    await steps.change('PATCH', TASK, { jitter: '50m' });
    const { matched, ran_already } = await steps.backfill('2027-01-11T00:00', '2027-01-20T12:00');
    assert.deepEqual([matched, ran_already, steps.runs()], [0, 10, days.map(iso)]);
  });
});

describe('an every-minute task', () => {
  scenario('reports the outcome of a run two hours later, and a year later', '2027-01-04T09:59:30', async (steps) => {
    const { clock, cluster } = steps.served;
    const failedAtMs = utc('2027-01-04T10:06');
    cluster.setTargetStatus(({ url, scheduledAtMs }) => (url === JOB_URL && scheduledAtMs === failedAtMs ? 400 : 200));
    await steps.create({ schedule: '* * * * *' });
    for (let minute = 0; minute <= 125; minute += 1) {
      await clock.jump(utc('2027-01-04T10:00') + minute * 60_000 - clock.nowMs());
      while (steps.runs().length <= minute) await clock.advance(100);
      await clock.advance(500);
      if (minute === 60) await steps.failover();
    }
    await steps.change('POST', `${TASK}/pause`);

    async function outcomesOf(from: string, to: string): Promise<unknown> {
      const { items } = await steps.send('GET', `/v1/report?key=job&since=${iso(from)}&until=${iso(to)}`);
      return (items as readonly { readonly total: Json }[]).map(({ total }) => total.outcomes);
    }
    for (const now of ['2027-01-04T12:06', '2028-01-04T10:00']) {
      await steps.visit(now);
      const { items } = await steps.send('GET', `${TASK}/executions?limit=100`);
      const retained = (items as readonly Json[]).map(({ scheduled_at }) => scheduled_at);
      assert.deepEqual([retained[0], retained.includes(iso('2027-01-04T10:05'))], [iso('2027-01-04T12:05'), false]);
      assert.deepEqual(await outcomesOf('2027-01-04T10:05', '2027-01-04T10:06'), [{ succeeded: 1 }]);
      assert.deepEqual(await outcomesOf('2027-01-04T10:06', '2027-01-04T10:07'), [{ failed: 1 }]);
      assert.deepEqual(await outcomesOf('2027-01-04T10:00', '2027-01-04T12:06'), [{ succeeded: 125, failed: 1 }]);
      await steps.failover();
    }
  });
});

describe('a holiday that is added when its time on the previous workday has passed', () => {
  const MOVE = { except: ['office'], otherwise: 'previous_workday' };

  for (const source of ['calendar', 'except'] as const) {
    /** Returns the nominal times of the runs that the response names as dropped. */
    async function addHoliday(steps: Steps, day: string, fields: object, pauses = false): Promise<readonly unknown[]> {
      await steps.send('PUT', CALENDAR, ['2027-12-24']);
      await steps.create({ ...MOVE, ...fields });
      if (pauses) await steps.send('POST', `${TASK}/pause`);
      const { dropped_runs } =
        source === 'calendar'
          ? await steps.send('PUT', CALENDAR, [day])
          : await steps.send('PATCH', TASK, { except: [day] });
      await steps.served.clock.advance(40_000);
      await steps.failover();
      const { items = [] } = (dropped_runs ?? {}) as { readonly items?: readonly Json[] };
      return items.map(({ nominal_at }) => nominal_at);
    }

    scenario(`sends the run at once on a workday, if added to ${source}`, '2027-01-14T12:00', async (steps) => {
      const dropped = await addHoliday(steps, '2027-01-15', { schedule: '0 9,17 15 * *', expect: { within: '2h' } });
      assert.deepEqual(steps.headers('xcron-nominal-at'), [iso('2027-01-15T09:00')]);
      await steps.visit('2027-01-14T17:00', '2027-01-14T18:00');
      await steps.change('PUT', CALENDAR, ['2027-12-25']);
      await steps.visit('2027-01-15T09:00', '2027-01-15T19:01');
      assert.deepEqual(steps.runs().slice(1), [iso('2027-01-14T17:00')]);
      assert.deepEqual([dropped, await steps.missed(), steps.alerts()], [[], [], []]);
    });

    scenario(
      `records the run of a paused task and alerts, if added to ${source}`,
      '2027-01-14T12:00',
      async (steps) => {
        await addHoliday(steps, '2027-01-15', { schedule: '0 9 15 * *' }, true);
        await steps.change('POST', `${TASK}/resume`);
        await steps.visit('2027-01-14T12:05', '2027-01-15T09:01');
        const missed = (await steps.missed()).map(({ nominal_at }) => nominal_at);
        const nominal = [iso('2027-01-15T09:00')];
        assert.deepEqual([missed, steps.runs(), steps.alerts()], [nominal, [], ['calendar_changed']]);
      },
    );

    scenario(`records the run and alerts on a day off, if added to ${source}`, '2027-01-16T12:00', async (steps) => {
      const dropped = await addHoliday(steps, '2027-01-18', { schedule: '0 9 18 * *' });
      const missed = (await steps.missed()).map(({ nominal_at }) => nominal_at);
      const nominal = [iso('2027-01-18T09:00')];
      assert.deepEqual([dropped, missed, steps.runs(), steps.alerts()], [nominal, nominal, [], ['calendar_changed']]);
      const alert = steps.served.cluster.sent.at(-1)?.request.body ?? '';
      const [, from, to] = /backfill \d+ --from (\S+) --to (\S+Z)/.exec(alert) ?? [];
      await steps.change('POST', `${TASK}/backfill`, { from, to });
      await steps.visit('2027-01-16T12:05', '2027-01-18T09:00', '2027-01-19T09:00');
      assert.deepEqual([steps.runs(), steps.alerts().length], [[iso('2027-01-15T09:00')], 1]);
      assert.deepEqual(await steps.missed(), []);
    });
  }

  scenario('gives a new task no run, even after an upload or an edit', '2027-01-14T12:00', async (steps) => {
    await steps.send('PUT', CALENDAR, ['2027-01-15']);
    await steps.create({ ...MOVE, schedule: '0 9 15 * *' });
    await steps.change('PUT', CALENDAR, ['2027-01-15', '2027-12-24']);
    await steps.change('PATCH', TASK, { except: ['office', '2027-12-31'] });
    await steps.visit('2027-01-14T12:05', '2027-01-15T09:01');
    assert.deepEqual([steps.runs(), await steps.missed(), steps.alerts()], [[], [], []]);
  });
});

describe('the list of missed runs', () => {
  const listMissed = async (steps: Steps) => (await steps.missed()).map(({ from, reason }) => [from, reason]);

  scenario(
    'has the runs that `replace` cancelled before they reached the target',
    '2027-01-04T08:59',
    async (steps) => {
      steps.served.cluster.setTargetStatus(({ scheduledAtMs }) =>
        scheduledAtMs < utc('2027-01-04T09:02') ? 502 : 200,
      );
      await steps.create({ schedule: '* * * * *', overlap: 'replace', retry: { attempts: 5, backoff: '10m' } });
      await steps.served.clock.advance(190_000);
      await steps.change('POST', `${TASK}/pause`);
      assert.deepEqual(await listMissed(steps), [[iso('2027-01-04T09:00'), 'target_down']]);
      assert.equal((await steps.missed())[0]?.through, iso('2027-01-04T09:01'));
      steps.served.cluster.setTargetStatus(200);
      await steps.send('POST', `${TASK}/resume`);
      await steps.backfill('2027-01-04T09:00', '2027-01-04T09:02');
      assert.deepEqual(await steps.missed(), []);
    },
  );

  for (const [resumedAt, isSent] of [
    ['2027-01-04T09:30', true],
    ['2027-01-04T10:30', false],
  ] as const)
    scenario(`has the overdue run of a task that is paused until ${resumedAt}`, '2027-01-04T08:59', async (steps) => {
      await steps.create({ schedule: '0 * * * *' });
      await steps.send('POST', '/v1/cluster/pause');
      await steps.visit('2027-01-04T09:05');
      await steps.change('POST', `${TASK}/pause`);
      await steps.send('POST', '/v1/cluster/resume');
      const missed = [[iso('2027-01-04T09:00'), 'changed']];
      await steps.visit(resumedAt);
      assert.deepEqual(await listMissed(steps), missed);
      await steps.change('POST', `${TASK}/resume`);
      await steps.served.clock.advance(5_000);
      assert.deepEqual([steps.runs().length, await listMissed(steps)], isSent ? [1, []] : [0, missed]);
    });
});
