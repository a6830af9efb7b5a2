import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import { MISFIRE_AFTER_MS } from '../../../src/tasks/limits.ts';
import { responseOutcome, Scenario } from '../scenario.ts';

const MINUTE = 60_000;

/** Creates a minutely task whose first run has started. */
const createWithOpenRun = (changes: Partial<TaskDraft>) => {
  const given = new Scenario().create({ schedule: '* * * * *', ...changes }).after(MINUTE);
  given.schedulingSinceMs = 0;
  assert.ok(given.claim());
  return given;
};
const reasonsOf = ({ task }: Scenario) => task.records.flatMap(({ reason }) => reason ?? []);

test('a due time skipped by overlap skip is recorded with the reason overlap', () => {
  const given = createWithOpenRun({ overlap: 'skip' }).after(2 * MINUTE);
  assert.ok(given.skipDueTimes());
  assert.deepEqual(reasonsOf(given), ['overlap']);
});

test('due times coalesced by overlap queue are recorded with the reason overlap', () => {
  const given = createWithOpenRun({ overlap: 'queue' }).after(3 * MINUTE);
  given.outcome(1, { ...responseOutcome(200), startedAtMs: given.nowMs, endedAtMs: given.nowMs });
  assert.ok(given.claim());
  assert.deepEqual(reasonsOf(given), ['overlap']);
});

test('due times missed during a downtime are recorded with the reason no_sender', () => {
  for (const misfire of ['skip', 'latest'] as const) {
    const given = createWithOpenRun({ misfire }).after(5 * MINUTE);
    given.schedulingSinceMs = given.nowMs;
    assert.ok(misfire === 'skip' ? given.skipDueTimes() : given.after(MISFIRE_AFTER_MS).claim());
    assert.deepEqual(reasonsOf(given), ['no_sender'], misfire);
  }
});
