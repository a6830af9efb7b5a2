import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { schedulePlanner } from '../../src/node/scheduler/schedule-planner.ts';
import { findSystemTzdata, watchSystemTzdata } from '../../src/node/system-tzdata.ts';
import { findZone, setZoneData } from '../../src/schedule/zones/time-zone.ts';
import { createTaskOn, startReadyNode } from '../harness/running-node.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { until } from '../harness/wait.ts';
import { buildTzif } from '../schedule/zones/tzif-fixture.ts';
import { createSteppedClock } from '../support/stepped-clock.ts';

const MINUTE_MS = 60_000;

/**
 * Creates a fake system tzdata directory. The returned function writes a version in which Berlin is `hours` ahead of
 * UTC.
 */
function createSystemTzdata(directory: string): (version: string, hours: number) => void {
  mkdirSync(join(directory, 'Europe'), { recursive: true });
  process.env.TZDIR = directory;
  return (version, hours) => {
    writeFileSync(join(directory, 'Europe/Berlin'), buildTzif(hours * 3_600, [], `<+0${hours}>-${hours}`));
    writeFileSync(join(directory, 'tzdata.zi'), `# version ${version}\n`);
  };
}

const directory = mkdtempSync(join(tmpdir(), 'xcron-zones-'));
afterEach(() => {
  delete process.env.TZDIR;
  setZoneData(null);
  removeOwn(directory);
});

const hoursInBerlin = (): number => (findZone('Europe/Berlin')?.offsetSecAt(1_800_000_000) ?? 0) / 3_600;

test('the system tzdata is used when it is newer than Node’s, and reloaded after an update', () => {
  const write = createSystemTzdata(directory);
  write('2001a', 7);
  const clock = createSteppedClock(0);
  const watcher = watchSystemTzdata(clock);
  assert.equal(schedulePlanner.tzdata, process.versions.tz);
  assert.equal(hoursInBerlin(), 1);
  write('2098a', 8);
  clock.pass(MINUTE_MS);
  assert.equal(hoursInBerlin(), 1, 'the package may still be installing');
  clock.pass(MINUTE_MS);
  assert.deepEqual([schedulePlanner.tzdata, hoursInBerlin()], ['2098a', 8]);
  assert.equal(findZone('America/Lima')?.offsetSecAt(0), -18_000, 'missing zones fall back to the data of Node');
  write('2098b', 9);
  clock.pass(2 * MINUTE_MS);
  assert.deepEqual([schedulePlanner.tzdata, hoursInBerlin()], ['2098b', 9]);
  watcher.cancel();
  assert.equal(clock.timers, 0);
});

test('the tzdata version is read from the +VERSION file on macOS and BSD', () => {
  mkdirSync(directory);
  writeFileSync(join(directory, '+VERSION'), '2031c\n');
  assert.deepEqual(findSystemTzdata({ TZDIR: directory }), { directory, version: '2031c' });
  writeFileSync(join(directory, '+VERSION'), 'unknown\n');
  assert.equal(findSystemTzdata({ TZDIR: directory }), null);
});

test('a node restarted after a tzdata change schedules at the new local time', async () => {
  const write = createSystemTzdata(join(directory, 'zoneinfo'));
  const failures: Error[] = [];
  write('2098a', 1);
  const before = await startReadyNode(join(directory, 'data'), failures);
  const taskId = await createTaskOn(before, { schedule: DISTANT_CRON, timezone: 'Europe/Berlin' });
  const hourOfNext = async (node: typeof before): Promise<number> => {
    const task = await node.read('task', taskId);
    return new Date((task.ok && task.value?.nextAtMs) || 0).getUTCHours();
  };
  assert.equal(await hourOfNext(before), 23);
  await before.stop();
  write('2098b', 3);
  const after = await startReadyNode(join(directory, 'data'), failures);
  try {
    await until(
      async () => (await hourOfNext(after)) === 21,
      () => 'it is due as before',
    );
    assert.deepEqual(failures, []);
  } finally {
    await after.stop();
  }
});
