import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseCallbackUrl } from '../../../src/dispatch/callback-url.ts';
import { targetOf } from '../../../src/node/due/target-name.ts';
import { type HeldUp, Targets } from '../../../src/node/due/targets.ts';
import {
  CLAIMS_IN_HAND_MAX,
  FAILED_LATELY_MS,
  HELD_UP_TOLD_EVERY_MS,
  HELD_UP_TOLD_MS,
  TARGET_CLAIMS_MAX,
  TARGET_LINE_MAX,
  TARGET_PARKED_MAX,
  TASK_PLACES_MIN,
} from '../../../src/node/limits.ts';
import type { DuePosition } from '../../../src/store/state/projection.ts';
import type { TaskDefinition, TaskId } from '../../../src/tasks/task.ts';

const id = (task: number): TaskId => String(task) as TaskId;
const due = (task: number): DuePosition => ({ dueAtMs: task, taskId: id(task), run: 0 });

/** The claims that are sent at once, and those that wait in line for them. */
const FULL = TARGET_CLAIMS_MAX + TARGET_LINE_MAX;

const full = (): Targets => {
  const targets = new Targets();
  for (let task = 1; task <= FULL; task += 1) targets.claim('http://a', n1, id(task), 1);
  return targets;
};

const n1 = { nodeId: 'n1', incarnation: 1 };
test('a target is full at its bound, and the others are not', () => {
  const targets = full();
  assert.equal(targets.roomOf('http://a'), 0);
  assert.equal(targets.roomOf('http://b'), FULL);
  assert.equal(targets.open, FULL);
});

test('targets that hang, dozens of them, leave hands to all others', () => {
  const targets = new Targets();
  let task = 0;
  for (let host = 0; host < 50; host += 1) {
    const name = `http://hangs${host}`;
    while (targets.roomOf(name) > 0) {
      task += 1;
      targets.claim(name, n1, id(task), 1);
    }
    targets.park(name, due(10_000 + host));
  }
  assert.ok(targets.open < CLAIMS_IN_HAND_MAX, `${targets.open} in hand`);
  assert.ok(targets.roomOf('http://calm') > 0);
  assert.equal(targets.takeReady(), null, 'what is parked for those that hang takes no turn from what is due');
});

test('one task gets half of the places that others leave, whatever its requests come to', () => {
  const targets = new Targets();
  const claims = (task: number, from: number, count: number): void => {
    for (let run = from; run < from + count; run += 1) targets.claim('http://a', n1, id(task), run);
  };
  const room = (task: number): number => targets.roomBesideOthers('http://a', id(task));
  assert.equal(room(1), TARGET_CLAIMS_MAX / 2);
  claims(1, 1, 20);
  assert.equal(room(1), TARGET_CLAIMS_MAX / 2 - 20);
  assert.equal(room(2), (TARGET_CLAIMS_MAX - 20) / 2);
  for (let task = 1; task <= 4; task += 1) for (let run = 21; room(task) > 0; run += 1) claims(task, run, 1);
  assert.ok(targets.roomOf('http://a', false) > 1, 'four that take all they can get leave places');
  targets.claim('http://b', n1, id(5), 1);
  claims(6, 1, 200);
  assert.equal(room(5), TASK_PLACES_MIN, 'it waits in line if others have all places');
  claims(5, 2, TASK_PLACES_MIN);
  assert.equal(room(5), 0);
  for (let run = 1; run <= 3; run += 1) targets.claim('limit mail', n1, id(7), run);
  assert.equal(targets.roomBesideOthers('limit mail', id(7)), Number.POSITIVE_INFINITY);
});

test('the same claim counts once, and is released once', () => {
  const targets = new Targets();
  targets.claim('http://a', n1, id(1), 1);
  targets.claim('http://a', n1, id(1), 1);
  assert.equal(targets.open, 1);
  targets.release(id(1), 1);
  targets.release(id(1), 1);
  assert.equal(targets.open, 0);
});

test('what is parked comes back in order, as long as there is room', () => {
  const targets = full();
  targets.park('http://a', due(1_000));
  targets.park('http://a', due(1_001));
  assert.equal(targets.takeReady(), null, 'still full');
  targets.release(id(1), 1);
  assert.deepEqual(targets.takeReady()?.position, due(1_000));
  targets.claim('http://a', n1, id(1_000), 1);
  assert.equal(targets.takeReady(), null);
  assert.equal(targets.parked, 1);
});

test('what had its turn and came to no request goes before all that is parked, in order', () => {
  const targets = full();
  for (const task of [100, 101]) targets.park('http://a', due(task));
  for (const task of [102, 103]) targets.park('http://a', { ...due(task), run: 1 }, true);
  for (let task = 1; task <= 4; task += 1) targets.release(id(task), 1);
  const taken = Array.from({ length: 4 }, () => targets.takeReady()?.position.taskId);
  assert.deepEqual(taken, ['102', '103', '100', '101']);
  assert.equal(targets.parked, 0);
  assert.equal(targets.takeReady(), null);
});

test('what is parked already keeps its place, and is not parked again', () => {
  const targets = full();
  targets.park('http://a', due(100));
  targets.park('http://a', due(101));
  targets.park('http://a', { ...due(100), dueAtMs: 200 });
  assert.equal(targets.parked, 2);
  targets.release(id(1), 1);
  assert.deepEqual(targets.takeReady()?.position, due(100));
  // The one that has had its turn goes behind the others.
  targets.park('http://a', { ...due(100), dueAtMs: 200 });
  assert.equal(targets.parked, 2);
});

test('a parked one that comes to nothing leaves the place to the next: no place is lost with it', () => {
  const targets = full();
  for (let task = 100; task < 300; task += 1) targets.park('http://a', due(task));
  for (let task = 1; task <= TARGET_CLAIMS_MAX; task += 1) targets.release(id(task), 1);
  const taken: DuePosition[] = [];
  for (let next = targets.takeReady(); next !== null; next = targets.takeReady()) taken.push(next.position);
  assert.equal(taken.length, 200, 'all of them were cancelled or moved to another target, and none was claimed');
  assert.equal(targets.parked, 0);
});

test('whoever runs the cluster is told of a target that takes long while others wait for it, now and then of one', () => {
  const told: HeldUp[] = [];
  const targets = new Targets((heldUp) => told.push(heldUp));
  const claims = (name: string, from: number): void => {
    for (let task = from; task < from + TARGET_CLAIMS_MAX; task += 1) targets.claim(name, n1, id(task), 1);
  };
  claims('http://a', 1);
  claims('http://b', 1_001);
  targets.took('http://a', HELD_UP_TOLD_MS);
  assert.deepEqual(told, [], 'nothing waits for it');
  for (const task of [5_000, 5_001]) for (const name of ['http://a', 'http://b']) targets.park(name, due(task));
  targets.took('http://a', HELD_UP_TOLD_MS);
  targets.took('http://b', HELD_UP_TOLD_MS);
  assert.deepEqual(told, [{ target: 'http://a', tookMs: HELD_UP_TOLD_MS, waiting: 2 }]);
  targets.fallDue(HELD_UP_TOLD_EVERY_MS);
  targets.took('http://b', HELD_UP_TOLD_MS - 1);
  assert.equal(told.length, 1, 'that one was quick');
  targets.took('http://b', HELD_UP_TOLD_MS);
  assert.deepEqual(
    told.map(({ target }) => target),
    ['http://a', 'http://b'],
  );
});

test('a target where nothing ends is told of, too: its tasks may allow an hour', () => {
  const told: HeldUp[] = [];
  const targets = new Targets((heldUp) => told.push(heldUp));
  for (let task = 1; task <= TARGET_CLAIMS_MAX; task += 1) targets.claim('http://a', n1, id(task), 1);
  targets.fallDue(HELD_UP_TOLD_MS - 1);
  targets.park('http://a', due(5_000));
  assert.deepEqual(told, []);
  targets.fallDue(HELD_UP_TOLD_MS);
  targets.park('http://a', due(5_001));
  assert.deepEqual(told, [{ target: 'http://a', tookMs: HELD_UP_TOLD_MS, waiting: 2 }]);
});

test('a target is not called slow because its callbacks waited: in line at a node, for a rate, or while it was idle', () => {
  const told: HeldUp[] = [];
  const limits = { slow: { rate: { count: 1, perMs: 3_600_000 } } };
  const targets = new Targets(
    (heldUp) => told.push(heldUp),
    () => limits,
  );
  const own = id(1);
  for (let task = 2; task <= TARGET_CLAIMS_MAX + 1; task += 1) targets.claim('http://a', n1, id(task), 1);
  for (let run = 1; run <= 2; run += 1) targets.claim('http://a', n1, own, run);
  targets.claim('limit slow', n1, id(500), 1);
  for (let second = 1; second <= 20; second += 1) {
    targets.fallDue(second * 1_000);
    targets.release(id(second + 1), 1, 'n1', true);
    targets.claim('http://a', n1, id(1_000 + second), 1);
    targets.park('http://a', due(2_000 + second));
    targets.park('limit slow', due(3_000 + second));
    if (second < HELD_UP_TOLD_MS / 1_000) targets.tellBehindOwnTask('http://a', own, 1);
  }
  targets.park('http://b', due(4_000));
  targets.fallDue(60_000);
  targets.claim('http://b', n1, id(4_000), 1);
  targets.park('http://b', due(4_001));
  assert.deepEqual(told, []);
  targets.tellBehindOwnTask('http://a', own, 1);
  assert.deepEqual(told, [{ target: 'http://a', tookMs: 59_000, waiting: 1 }], 'it had a place after a second');
});

test('targets with room take turns', () => {
  const targets = new Targets();
  for (const [name, first] of [
    ['http://a', 100],
    ['http://b', 200],
  ] as const) {
    targets.park(name, due(first));
    targets.park(name, due(first + 1));
  }
  const order = [1, 2, 3, 4].map(() => targets.takeReady()?.position.dueAtMs);
  assert.deepEqual(order, [100, 200, 101, 201]);
});

test('I10: beyond its bound nothing is parked, and the first left out is read again once all parked ones are gone', () => {
  const targets = full();
  for (let task = 1; task <= TARGET_PARKED_MAX + 5; task += 1) targets.park('http://a', due(1_000 + task));
  assert.equal(targets.parked, TARGET_PARKED_MAX);
  targets.release(id(1), 1);
  for (let taken = 1; taken < TARGET_PARKED_MAX; taken += 1) assert.equal(targets.takeReady()?.rewind, null);
  assert.deepEqual(targets.takeReady()?.rewind, due(1_000 + TARGET_PARKED_MAX + 1));
});

test('a due time and a run asked for that go for the same number have a place each, and the loser frees its own', () => {
  const targets = new Targets();
  targets.claim('http://a', n1, id(1), -5);
  targets.claim('http://a', n1, id(1), 5);
  assert.equal(targets.open, 2);
  targets.release(id(1), -5);
  targets.release(id(1), -5);
  assert.equal(targets.open, 1, 'the winner holds its own');
  targets.release(id(1), 5);
  assert.equal(targets.open, 0);
  targets.claim('http://a', n1, id(2), -7);
  targets.release(id(2), 7);
  assert.equal(targets.open, 0, 'and a due time that got its number is released by it');
});

test('a claim ahead of its time is in hand at once, and counts against its target when it is due', () => {
  const targets = full();
  targets.claim('http://b', n1, id(900), 1, 2_000);
  targets.claim('http://b', n1, id(901), 1, 1_000);
  targets.claim('http://a', n1, id(902), 1, 1_000);
  assert.equal(targets.openOf('n1'), FULL + 3);
  assert.equal(targets.roomOf('http://b'), FULL);
  targets.release(id(901), 1);
  targets.fallDue(1_999);
  assert.equal(targets.roomOf('http://b'), FULL, 'one was given back, the other is not due');
  assert.equal(targets.roomOf('http://a'), -1, 'more than full by that');
  targets.park('http://a', due(100));
  targets.release(id(1), 1);
  assert.equal(targets.takeReady(), null);
  targets.release(id(902), 1);
  assert.deepEqual(targets.takeReady()?.position, due(100));
  targets.fallDue(2_000);
  targets.fallDue(2_000);
  assert.equal(targets.roomOf('http://b'), FULL - 1);
  targets.release(id(900), 1);
  assert.equal(targets.roomOf('http://b'), FULL);
});

test('I10: a target gets less, the more the nodes have in hand', () => {
  const targets = new Targets();
  targets.sentBy({ there: 3, count: 3 });
  assert.equal(targets.roomOf('http://a'), 3 * 21 + TARGET_LINE_MAX);
  for (let task = 1; task <= 2.5 * CLAIMS_IN_HAND_MAX; task += 1) targets.claim('http://a', n1, id(task), 1);
  assert.equal(targets.roomOf('http://b'), Math.floor(CLAIMS_IN_HAND_MAX / 24), 'a sixth of all hands is free');
});

test('what may be sent once at most waits for a free place here, and while it does, so does all behind it', () => {
  const targets = new Targets();
  for (let task = 1; task <= TARGET_CLAIMS_MAX; task += 1) targets.claim('http://a', n1, id(task), 1);
  assert.equal(targets.roomOf('http://a'), TARGET_LINE_MAX);
  assert.equal(targets.roomOf('http://a', false), 0);
  targets.park('http://a', due(100), false, false);
  targets.park('http://a', due(101));
  assert.equal(targets.roomOf('http://a'), 0);
  assert.equal(targets.takeReady(), null);
  targets.release(id(1), 1);
  assert.deepEqual(targets.takeReady()?.position, due(100));
  assert.deepEqual(targets.takeReady()?.position, due(101), 'with it gone, this one may wait with its holder');
});

test('runs on which their target works since before this node led count for a limit, but not for its rate', () => {
  const targets = new Targets(undefined, () => ({ mail: { concurrency: 4, rate: { count: 1, perMs: 3_600_000 } } }));
  const mail = targetOf({ limit: 'mail', callback: { url: 'http://a' } } as TaskDefinition);
  for (let task = 1; task <= 3; task += 1) targets.adoptJob(mail, id(task), 1);
  assert.equal(targets.roomOf(mail), 1);
  targets.adoptJob(mail, id(4), 1);
  assert.equal(targets.roomOf(mail), 0);
});

test('no node gets more than its part of a target, nor one that failed just now, before the others have theirs', () => {
  const targets = new Targets();
  targets.sentBy({ there: 3, count: 30 });
  const claim = (task: number, nodeId: string): void =>
    targets.claim('http://a', { nodeId, incarnation: 1 }, id(task), 1);
  const whoMay = (mayWait = false): string =>
    ['n1', 'n2', 'n3'].filter((nodeId) => targets.mayHave('http://a', nodeId, mayWait)).join(' ');
  assert.equal(whoMay(), 'n1 n2 n3');
  claim(1, 'n1');
  claim(2, 'n1');
  claim(3, 'n2');
  assert.equal(whoMay(), 'n2 n3');
  targets.release(id(3), 1, 'n2', false);
  assert.equal(whoMay(), 'n3', 'n2 may not reach it at all');
  targets.fallDue(FAILED_LATELY_MS + 1);
  assert.equal(whoMay(), 'n2 n3');
  assert.equal(whoMay(true), 'n1 n2 n3', 'of what may wait in line, each has a larger part');
});

test('what is parked is ready as soon as more nodes send', () => {
  const targets = new Targets();
  targets.sentBy({ there: 1, count: 3 });
  for (let task = 1; task <= 21 + TARGET_LINE_MAX; task += 1) targets.claim('http://a', n1, id(task), 1);
  targets.park('http://a', due(100));
  assert.equal(targets.hasReady, false);
  targets.sentBy({ there: 3, count: 3 });
  assert.deepEqual(targets.takeReady()?.position, due(100));
});

test('a target with a concurrency of its own gets that, in all its lines, and others the usual number beside it', () => {
  const targets = new Targets();
  const alone = { there: 1, count: 1 };
  for (let task = 1; task <= FULL; task += 1) targets.claim('http://a', n1, id(task), 1);
  targets.park('http://a', due(1_000));
  assert.equal(targets.hasReady, false);
  const own = { 'http://a': { concurrency: 500 } };
  targets.sentBy(alone, own);
  assert.deepEqual(targets.takeReady()?.position, due(1_000), 'it has room at once');
  for (let task = FULL + 1; targets.roomOf('http://a') > 0; task += 1) targets.claim('http://a', n1, id(task), 1);
  assert.ok(targets.open > 500, `${targets.open} claims`);
  assert.ok(targets.roomOf('http://b') > TARGET_CLAIMS_MAX);
  assert.equal(targets.roomBesideOthers('http://a (slow paths)', id(5_000)), 188);
  targets.sentBy(alone, { 'http://b': { concurrency: 2 } });
  assert.deepEqual([targets.roomOf('http://a') < 0, targets.roomOf('http://b', false)], [true, 2]);
  targets.sentBy({ there: 2, count: 3 }, own);
  assert.equal(
    targets.roomBesideOthers('http://a (slow paths)', id(5_000)),
    125,
    'a third of it is for a node that is away',
  );
});

test('a task that is cancelled frees the places of all but this very start of this node, which has its requests to end', () => {
  const targets = new Targets();
  const self = { nodeId: 'n1', instance: 'i1', incarnation: 3 };
  const holders = [
    self,
    { nodeId: 'n1', incarnation: 3 },
    { ...self, incarnation: 2 },
    { ...self, instance: 'i0' },
    { ...self, nodeId: 'n2' },
  ];
  for (const [at, holder] of holders.entries()) targets.claim('http://a', holder, id(1), at + 1);
  targets.releaseOthers(id(1), self);
  assert.equal(targets.open, 2);
  targets.release(id(1), 1, self.nodeId);
  targets.release(id(1), 2, self.nodeId);
  assert.deepEqual([targets.open, targets.roomOf('http://a')], [0, FULL]);
});

test('a target is the origin that requests are sent to, in whatever spelling a callback may have', () => {
  const spellings = [
    'http://a/b',
    'HTTP://A:80/b?c=//d',
    'https://a:443',
    'http://a?b',
    'http://a#b/c',
    'http://a\\b',
    'http:///a/b',
    'http://\\a/b',
    'http:a/b',
    'http:/a//b',
    'http:\\\\a\\b//c',
    'http://[::1]:9000/b',
    'http://0x7f.1/b',
    'http://ä.example/b',
  ];
  for (const url of [...spellings, ...spellings]) {
    const parsed = parseCallbackUrl(url);
    assert.ok(parsed.ok, url);
    assert.equal(targetOf({ callback: { url } } as TaskDefinition), parsed.value.origin, url);
  }
});

test('how long a target took is no matter of a clock that is set meanwhile', () => {
  const told: HeldUp[] = [];
  const targets = new Targets((heldUp) => told.push(heldUp));
  for (let task = 1; task <= TARGET_CLAIMS_MAX; task += 1) targets.claim('http://a', n1, id(task), 1);
  targets.fallDue(3_600_000, 10);
  targets.park('http://a', due(5_000));
  assert.deepEqual(told, []);
  targets.fallDue(0, HELD_UP_TOLD_MS);
  targets.park('http://a', due(5_001));
  assert.deepEqual(told.length, 1);
});
