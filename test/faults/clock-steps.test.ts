import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ClockFaultTimeline, checkClockTask, type ObservedTask } from './clocks/checker.ts';
import type { ReceivedCallback } from './sink.ts';

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const CREATED_MS = Date.UTC(2027, 0, 1);
/** The clock was an hour ahead from the tenth second to the thirtieth. */
const TIME: ClockFaultTimeline = {
  byMs: HOUR,
  wrongMs: CREATED_MS + 10 * SECOND,
  rightMs: CREATED_MS + 30 * SECOND,
  downtimeMs: 0,
  untilMs: CREATED_MS + MINUTE,
};

const EVERY_SECOND: ObservedTask = {
  id: '1',
  kind: 'second',
  dueMs: 0,
  intervalMs: SECOND,
  createdAtMs: CREATED_MS,
  creationMs: 0,
  isCreatedWhileWrong: false,
  nextAtMs: TIME.untilMs,
  missed: [{ fromMs: CREATED_MS + 10 * SECOND, throughMs: CREATED_MS + 20 * SECOND - 1 }],
};

const createCallback = (scheduledAtMs: number, receivedAtMs = scheduledAtMs): ReceivedCallback => ({
  webhookId: '',
  taskId: '1',
  serial: 0,
  attempt: 1,
  scheduledAtMs,
  receivedAtMs,
});
const callbacksForSeconds = (from: number, to: number, aheadMs = 0): readonly ReceivedCallback[] =>
  Array.from({ length: to - from }, (_, at) => CREATED_MS + (from + at) * SECOND).map((ms) =>
    createCallback(ms + aheadMs, ms),
  );
/** The due times of ten seconds are sent late. Those of another ten seconds are recorded as skipped. */
const late = callbacksForSeconds(20, 30).map(({ scheduledAtMs }) =>
  createCallback(scheduledAtMs, TIME.rightMs + SECOND),
);
const VALID_CALLBACKS = [
  ...callbacksForSeconds(0, 10),
  ...callbacksForSeconds(10, 30, HOUR),
  ...late,
  ...callbacksForSeconds(30, 60),
];

const violationsOf = (callbacks: readonly ReceivedCallback[], task = EVERY_SECOND) =>
  checkClockTask(task, callbacks, TIME).broken;

test('the clock step checker accepts a task that resumes its schedule after a fast clock is set back to the correct time', () => {
  const { broken, ...counts } = checkClockTask(EVERY_SECOND, VALID_CALLBACKS, TIME);
  assert.deepEqual(broken, []);
  assert.deepEqual(counts, { recoveryMs: 0, sentWhileWrong: 20, sentAfter: 40, listed: 10, twice: 0 });
});

test('the clock checker detects duplicate, lost and wrongly skipped due times', () => {
  assert.match(violationsOf([...VALID_CALLBACKS, ...callbacksForSeconds(40, 41)]).join(), /1 times were sent twice/);
  assert.match(
    violationsOf(VALID_CALLBACKS, { ...EVERY_SECOND, missed: [] }).join(),
    /10 due times were neither sent nor listed/,
  );
  const missed = [{ fromMs: CREATED_MS - HOUR, throughMs: CREATED_MS + 20 * SECOND }];
  assert.match(violationsOf(VALID_CALLBACKS, { ...EVERY_SECOND, missed }).join(), /sent and are listed.*never due/);
  assert.match(
    violationsOf([...VALID_CALLBACKS, createCallback(CREATED_MS - MINUTE, TIME.untilMs)]).join(),
    /before it was made/,
  );
});

test('the clock step checker expects a one-off task to be sent only if the incorrect clock reached its due time', () => {
  const once = (dueMs: number, nextAtMs: number | null): ObservedTask => ({
    ...EVERY_SECOND,
    ...{ dueMs, nextAtMs, intervalMs: null, missed: [] },
  });
  const soonMs = CREATED_MS + HOUR / 2;
  const laterMs = CREATED_MS + 2 * HOUR;
  assert.deepEqual(violationsOf([createCallback(soonMs, CREATED_MS + 10 * SECOND)], once(soonMs, null)), []);
  assert.deepEqual(violationsOf([], once(laterMs, laterMs)), []);
  assert.match(violationsOf([], once(soonMs, soonMs)).join(), /sent 0 times/);
  assert.match(violationsOf([], once(laterMs, laterMs + HOUR)).join(), /due next/);
});
