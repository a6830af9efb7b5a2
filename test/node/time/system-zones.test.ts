import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, test } from 'node:test';
import { removeOwn } from '../../../ops/scripts/remove-own.mjs';
import { schedulePlanner } from '../../../src/node/due/schedule-planner.ts';
import { findSystemZones, followSystemZones } from '../../../src/node/time/system-zones.ts';
import { findZone, useZoneData } from '../../../src/schedule/time-zone.ts';
import { buildTzif } from '../../schedule/zone-bytes.ts';
import { until } from '../../whole/serving.ts';
import { create, nodeOn } from '../running-node.ts';
import { steppedClock } from '../stepped-clock.ts';

const MINUTE_MS = 60_000;

/** Time zone data of an operating system in which Berlin is this many hours ahead. */
function systemWith(directory: string): (version: string, hours: number) => void {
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
  useZoneData(null);
  removeOwn(directory);
});

const hoursInBerlin = (): number => (findZone('Europe/Berlin')?.offsetSecAt(1_800_000_000) ?? 0) / 3_600;

test('the data of the system is used if it is newer, and again when it was renewed', () => {
  const write = systemWith(directory);
  write('2001a', 7);
  const clock = steppedClock(0);
  const following = followSystemZones(clock);
  assert.equal(schedulePlanner.tzdata, process.versions.tz);
  assert.equal(hoursInBerlin(), 1);
  write('2098a', 8);
  clock.pass(MINUTE_MS);
  assert.equal(hoursInBerlin(), 1, 'its package may still be unpacked');
  clock.pass(MINUTE_MS);
  assert.deepEqual([schedulePlanner.tzdata, hoursInBerlin()], ['2098a', 8]);
  assert.equal(findZone('America/Lima')?.offsetSecAt(0), -18_000, 'Node knows what the system has not');
  write('2098b', 9);
  clock.pass(2 * MINUTE_MS);
  assert.deepEqual([schedulePlanner.tzdata, hoursInBerlin()], ['2098b', 9]);
  following.cancel();
  assert.equal(clock.timers, 0);
});

test('macOS and BSD name the version in a file of its own', () => {
  mkdirSync(directory);
  writeFileSync(join(directory, '+VERSION'), '2031c\n');
  assert.deepEqual(findSystemZones({ TZDIR: directory }), { directory, version: '2031c' });
  writeFileSync(join(directory, '+VERSION'), 'unknown\n');
  assert.equal(findSystemZones({ TZDIR: directory }), null);
});

test('a node that is started again after the law changed calls at the new local time', async () => {
  const write = systemWith(join(directory, 'zoneinfo'));
  const failures: Error[] = [];
  write('2098a', 1);
  const before = await nodeOn(join(directory, 'data'), failures);
  const taskId = await create(before, { schedule: '0 9 1 1 *', timezone: 'Europe/Berlin' });
  const hourOfNext = async (node: typeof before): Promise<number> => {
    const task = await node.readTask(taskId);
    return new Date((task.ok && task.value?.nextAtMs) || 0).getUTCHours();
  };
  assert.equal(await hourOfNext(before), 8);
  await before.stop();
  write('2098b', 3);
  const after = await nodeOn(join(directory, 'data'), failures);
  try {
    await until(
      async () => (await hourOfNext(after)) === 6,
      () => 'it is due as before',
    );
    assert.deepEqual(failures, []);
  } finally {
    await after.stop();
  }
});
