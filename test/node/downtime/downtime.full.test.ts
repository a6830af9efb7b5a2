import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LeaderMarks } from '../../../src/node/downtime/leader-marks.ts';
import { NOTIFICATION_FORMATS } from '../../../src/tasks/notifications/format-names.ts';
import { buildDowntimeNotification } from '../../../src/tasks/notifications/problem-notification.ts';
import { PROBLEM_URL, start } from './downtime-cluster.ts';

test('after all nodes were killed for a minute, the history has the length and causes, and one alert follows', async (t) => {
  const world = await start(t, ['n1', 'n2', 'n3']);
  assert.deepEqual(world.listDowntimes(), []);
  await world.killAll(70_000);
  assert.match(world.listDowntimes().join(), /up to 7\d s(\. n\d ended without a clean shutdown, [^.]*){3}$/);
  await world.killAll(20_000);
  assert.match(world.listDowntimes()[1], /leader for up to 2\d s/);
  const alerts = world
    .listAlerts()
    .map(({ type, started, resolved, downtime }) => [type, started, resolved, downtime.estimated]);
  assert.deepEqual(alerts, [['problems.changed', [], [], true]]);
});

test('a single node notifies of its stall once', async (t) => {
  const world = await start(t, ['n1']);
  await world.stall(3_000);
  await world.stall(70_000);
  assert.deepEqual(world.listDowntimes(), [
    'The cluster had no working leader for about 70 s. n1 was stalled for 70 s',
  ]);
  assert.equal(world.listAlerts().length, 1);
});

test('a leader that thaws without a quorum records the whole outage once', async (t) => {
  const world = await start(t, ['n1', 'n2', 'n3']);
  const { cluster, clock } = world;
  const followers = cluster.nodes().filter((node) => node !== cluster.leader());
  for (const node of followers) node.kill();
  clock.stall(58_000);
  await world.pass(4_000);
  cluster.restart(followers[0].nodeId);
  await world.settle();
  assert.deepEqual([world.listDowntimes().length, world.listAlerts().length], [1, 1]);
});

test('a crash after a stall neither repeats nor explains it', async (t) => {
  const world = await start(t, ['n1']);
  await world.stall(70_000);
  await world.killAll(1_000);
  await world.stall(5_500);
  await world.killAll(1_000);
  assert.equal(world.listAlerts().length, 1);
  for (const text of world.listDowntimes()) assert.doesNotMatch(text, /clean shutdown.*stalled/);
});

test('without its file, a single node reports no downtime', async (t) => {
  const world = await start(t, ['n1']);
  world.files.clear();
  await world.killAll(70_000);
  assert.deepEqual([world.listDowntimes(), world.listAlerts()], [[], []]);
});

test('the jump of a test clock is no downtime', async (t) => {
  const world = await start(t, ['n1'], { hasTestClock: true });
  await world.stall(70_000);
  await world.killAll(70_000);
  assert.deepEqual([world.listDowntimes(), world.listAlerts()], [[], []]);
});

test("a winner takes a voter's mark, unless that voter was away", () => {
  const mark = { term: 1, throughMs: 5 };
  for (const [away, expected] of [
    [undefined, mark],
    ['silent', null],
  ]) {
    const members = [{ nodeId: 'n2', instance: 'i', away }];
    const marks = new LeaderMarks({ core: { configuration: { members } }, meta: () => ({ members }) }, null);
    marks.onVote('n2/i', mark);
    assert.deepEqual(marks.adoptNewest(), expected);
  }
});

test('the notification has the length and the cause in every format', () => {
  const period = { fromMs: 0, untilMs: 70_000 };
  const downtime = {
    ...period,
    isUpperBound: false,
    absences: [{ ...period, nodeId: 'n1', cause: 'no_nats', unheard: [] }],
  };
  for (const recipient of [
    { url: 'mailto:ops@example.com' },
    ...NOTIFICATION_FORMATS.map((format) => ({ url: PROBLEM_URL, format })),
  ])
    assert.match(
      buildDowntimeNotification(downtime, recipient, 'c').callback.body,
      /about 70 s.*n1 could not use NATS/,
    );
});

test('a loop of restarts sends three alerts, and does not suppress the one about ten minutes of downtime', async (t) => {
  const world = await start(t, ['n1']);
  for (let count = 0; count < 5; count += 1) await world.killAll(61_000);
  assert.equal(world.listAlerts().length, 3);
  await world.killAll(600_000);
  assert.equal(world.listAlerts().length, 4);
});
