import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createRandom } from '../../src/sim/random.ts';
import { assessDisk, computeExcessBytes, isBetterLeader } from '../../src/store/disk-rule.ts';
import { createDisk } from '../support/disk-status.ts';
import { randomizedTest, seedsOfSuite } from '../support/randomized.ts';
import { DiskModel } from './disk-model.ts';

const assess = (sizes: object, work = {}) => assessDisk(createDisk(sizes), { unfinishedTasks: 0, ...work });
const gradeOf = (sizes: object, work = {}) => assess(sizes, work).grade;

randomizedTest('accepted work finishes with room for a snapshot, on disks from 300 MB to 100 GB', () => {
  for (const seed of seedsOfSuite(60, 1_000)) {
    const random = createRandom(seed, 'disk');
    const drawSize = (min: number, max: number) => min * (max / min) ** random.next();
    const totalBytes = random.pick([3e8, drawSize(3e8, 3e9), drawSize(3e8, 1e11), 1e11]);
    const payloadBytes = drawSize(100, 1e5);
    const kind = random.pick(['steady', 'backlog', 'protected']);
    const rate = Math.min(8e6, 5_000 * (payloadBytes + 400)) / random.between(1, 4);
    const model = new DiskModel({ totalBytes, payloadBytes, isProtected: kind === 'protected' });
    model.otherBytes = totalBytes > 3e9 && random.chance(0.5) ? 0.85 * totalBytes : 0;
    const label = JSON.stringify({ seed, totalBytes, otherBytes: model.otherBytes, payloadBytes, kind, rate });
    const offerSeconds = (totalBytes - model.otherBytes) / rate;
    assert.doesNotThrow(() => {
      while (model.seconds < offerSeconds) model.step(rate, kind === 'backlog' ? 0 : 2 * rate);
      while (model.waitingTasks > 0) model.step(0, 2 * rate);
      for (const end = model.seconds + 1_800; model.seconds < end;) model.step(0, 0);
    }, label);
    assert.ok(model.fitsSnapshot, label);
    assert.ok(model.isAccepting || kind === 'protected', label);
  }
});

/** Other files leave `freeBytes` beside 10 GB of history, in `steps` equal parts. */
function crowd(freeBytes: number, hours: number, steps = 1): DiskModel {
  const model = new DiskModel({ totalBytes: 1e11, payloadBytes: 3_000 });
  while (model.historyBytes < 1e10) model.step(8e6, 8e6);
  for (let step = 0; step < 200; step += 1) model.step(0, 0);
  const partBytes = (model.freeBytes - freeBytes) / steps;
  for (let step = 0, end = model.seconds + hours * 3_600; model.seconds < end; step += 1) {
    if (step < steps) model.otherBytes += partBytes;
    model.step(17e3, 17e3);
  }
  return model;
}

test('an hour of sudden or gradual crowding deletes nothing, and refuses only without room to work', () => {
  for (const steps of [1, 100])
    for (const freeBytes of [6e7, 3e8, 2e9]) {
      const { deletedBytes, refusedSeconds } = crowd(freeBytes, 1, steps);
      assert.deepEqual([deletedBytes, refusedSeconds > 0], [0, freeBytes === 6e7], `${freeBytes} in ${steps}`);
    }
});

test('history gives way to crowding that lasts, unless that would not let a snapshot fit', () => {
  const recovered = crowd(2e9, 6);
  assert.ok(recovered.deletedBytes > 5e9 && recovered.isAccepting && recovered.fitsSnapshot);
  assert.equal(crowd(3e8, 6).deletedBytes, 0);
});

test('space that was taken before xcron needed it is not lent', () => {
  const model = new DiskModel({ totalBytes: 3e9, payloadBytes: 1e5 });
  model.step(0, 0);
  model.otherBytes = 2.55e9;
  while (model.seconds < 3_600) model.step(5e5, 5e5);
  assert.deepEqual([model.refusedSeconds, model.fitsSnapshot], [0, true]);
});

test('a disk of five times the state is not short, even during a snapshot with the largest WAL', () => {
  for (const state of [200, 1_000, 90_000])
    for (const temporary of [state / 2, state * 1.5]) {
      const log = Math.max(100, state / 4);
      assert.equal(gradeOf({ total: 5 * state, state, log, temporary }, { wasShort: true }), 'ok');
    }
});

test('the warning starts while a snapshot fits, whatever the age of the last one, and ends with the history', () => {
  for (const snapshot of [0, 190, 250]) assert.equal(gradeOf({ state: 250, snapshot }), 'short');
  assert.deepEqual([gradeOf({ state: 200 }), gradeOf({ state: 200 }, { wasShort: true })], ['ok', 'short']);
  assert.equal(gradeOf({ state: 450, used: 1 }, { wasShort: true }), 'ok');
});

test('only with auto is a disk full, and every disk keeps its reserve', () => {
  assert.deepEqual([gradeOf({ state: 300 }), gradeOf({ state: 300 }, { isAuto: true })], ['short', 'full']);
  assert.equal(gradeOf({ other: 760 }), 'short');
  assert.equal(gradeOf({ other: 780, lent: 780 }), 'exhausted');
  assert.equal(gradeOf({ other: 760 }, { unfinishedTasks: 11_000 }), 'exhausted');
  assert.equal(gradeOf({ state: 285, temporary: 285 }), 'exhausted');
});

test('an empty node on a disk of 500 GB with 3 GB free is ok', () => {
  assert.equal(gradeOf({ total: 500_000, other: 497_000, state: 1, log: 17 }, { isAuto: true }), 'ok');
});

test('the copy of a backup does not move the leadership to an equal disk', () => {
  const leader = createDisk({ state: 285, temporary: 285 });
  assert.equal(isBetterLeader(createDisk({ state: 285 }), leader, { unfinishedTasks: 0 }), false);
  assert.equal(isBetterLeader(createDisk({ state: 285, total: 2_000 }), leader, { unfinishedTasks: 0 }), true);
});

test('a successor must be two grades better, also with some more work', () => {
  const isBetter = (successor: object, leader: object, work = {}) =>
    isBetterLeader(createDisk(successor), createDisk(leader), { unfinishedTasks: 0, ...work });
  assert.equal(isBetter({ other: 740 }, { other: 780 }), true);
  assert.equal(isBetter({ other: 750 }, { other: 780 }), false);
  assert.equal(isBetter({ other: 740 }, { other: 780 }, { burstBytes: 1e7 }), false);
  assert.equal(isBetter({ state: 210 }, { state: 300 }, { isAuto: true }), false);
});

test('a burst counts against the reserve, also while a temporary copy takes the free space', () => {
  for (const sizes of [{ other: 760 }, { temporary: 835 }]) {
    assert.notEqual(gradeOf(sizes, { burstBytes: 9e6 }), 'exhausted');
    assert.equal(gradeOf(sizes, { burstBytes: 11e6 }), 'exhausted');
  }
});

test('a burst and unfinished tasks count against the capacity', () => {
  const grades = [{}, { burstBytes: 1e7 }, { unfinishedTasks: 20_000 }].map((work) =>
    gradeOf({ state: 250 }, { ...work, isAuto: true }),
  );
  assert.deepEqual(grades, ['short', 'full', 'full']);
});

test('the capacity leaves room for the log, the free pages of the state and an oversized snapshot', () => {
  const capacityOf = (sizes: object) => Math.floor(assess(sizes).capacityBytes / 1e6);
  assert.deepEqual([{ log: 0 }, { log: 300 }].map(capacityOf), [266, 200]);
  assert.equal(capacityOf({ state: 570, used: 1 }), 100);
  assert.equal(capacityOf({ state: 10, snapshot: 700 }), 60);
});

test('the target size leaves room for unfinished tasks, down to a tenth of the reserve', () => {
  const targetOf = (unfinishedTasks: number) => Math.round(assess({ log: 300 }, { unfinishedTasks }).targetBytes / 1e6);
  assert.deepEqual([0, 100_000, 1_000_000].map(targetOf), [140, 90, 10]);
});

test('history is deleted only if the rest of the state and the log of the deletions fit', () => {
  const deletes = (bytes: number, tasks: number) =>
    Number.isFinite(assess({ state: 300, snapshot: 0 }, { history: { bytes, tasks } }).targetBytes);
  assert.deepEqual([deletes(1e8, 1), deletes(1e7, 1), deletes(1e8, 2e6)], [true, false, false]);
});

test('only the excess is deleted, and history keeps a tenth of the target size', () => {
  assert.equal(computeExcessBytes(90, 90, 100), 0);
  assert.equal(computeExcessBytes(150, 150, 100), 50);
  assert.equal(computeExcessBytes(150, 30, 100), 20);
});

test('an early snapshot starts only if it fits with its margin and releases enough', () => {
  const starts = (other: number, entryBytes: number) => assess({ state: 200, other }, { entryBytes }).shouldSnapshot;
  assert.deepEqual([starts(219, 3e7), starts(221, 3e7), starts(219, 2e7)], [true, false, false]);
});
