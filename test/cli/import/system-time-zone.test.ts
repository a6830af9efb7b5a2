import assert from 'node:assert/strict';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { findSystemTimeZone } from '../../../src/cli/import/system-time-zone.ts';
import { createTemporaryDirectory } from '../cli-harness.ts';

const BERLIN = 'CET-1CEST,M3.5.0,M10.5.0/3';

/** Builds a TZif file (RFC 9636) without transitions, so that its rule applies at all times. */
function buildZoneFile(rule: string): Buffer {
  const header = Buffer.alloc(44);
  header.write('TZif2');
  return Buffer.concat([header, createHeaderWithOneType(header), Buffer.alloc(6), Buffer.from(`\n${rule}\n`)]);
}

function createHeaderWithOneType(header: Buffer): Buffer {
  const copy = Buffer.from(header);
  copy.writeUInt32BE(1, 36);
  return copy;
}

/** Creates a `localtime` that is a copy, or a link to the file of the zone `linked`. */
function createLocaltime(t: TestContext, rule: string, linked?: string): string {
  const localtime = join(createTemporaryDirectory(t), 'localtime');
  const file = linked === undefined ? localtime : join(dirname(localtime), 'zoneinfo', linked);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, buildZoneFile(rule));
  if (linked !== undefined) symlinkSync(file, localtime);
  return localtime;
}

function find(TZ: string | undefined, localtime: string, detected: string): readonly (string | null)[] {
  const { zone, misread } = findSystemTimeZone({ TZ }, localtime, detected);
  if (!zone.ok) assert.match(zone.error, /set TZ to its IANA name/);
  return [zone.ok ? zone.value : 'refused', misread];
}

test('the zone that Intl detects is used only if it has the offsets of the zone file', (t) => {
  for (const [rule, linked, detected, zone, misread] of [
    [BERLIN, 'Europe/Berlin', 'Europe/Berlin', 'Europe/Berlin', null],
    [BERLIN, undefined, 'Europe/Paris', 'Europe/Paris', null],
    ['IST-5:30', 'Asia/Kolkata', 'Asia/Calcutta', 'Asia/Calcutta', null],
    [BERLIN, 'Europe/Berlin', 'Asia/Tokyo', 'Europe/Berlin', 'Asia/Tokyo'],
    // A mount replaces the target of the link.
    [BERLIN, 'Etc/UTC', 'UTC', 'refused', 'UTC'],
    ['CST-8', undefined, 'America/Chicago', 'Etc/GMT-8', 'America/Chicago'],
    // These agree in winter, in summer, and in all but a few hours.
    [BERLIN, undefined, 'Africa/Lagos', 'refused', 'Africa/Lagos'],
    [BERLIN, undefined, 'Africa/Maputo', 'refused', 'Africa/Maputo'],
    ['EET-2EEST,M3.5.0/0,M10.5.0/0', undefined, 'Europe/Athens', 'refused', 'Europe/Athens'],
    // The file is from before this zone's change in 2024.
    ['<+06>-6', 'Asia/Almaty', 'Asia/Almaty', 'Asia/Almaty', null],
  ] as const)
    assert.deepEqual(find(undefined, createLocaltime(t, rule, linked), detected), [zone, misread], detected);
});

test('a missing zone file means UTC, and a damaged one is refused', (t) => {
  const directory = createTemporaryDirectory(t);
  const localtime = join(directory, 'localtime');
  for (const path of [localtime, directory]) assert.deepEqual(find(undefined, path, 'UTC'), ['UTC', null]);
  writeFileSync(localtime, 'Europe/Berlin\n');
  assert.deepEqual(find(undefined, localtime, 'UTC'), ['refused', 'UTC']);
});

test('TZ can be a name, a path or a POSIX rule, and overrides the zone file', (t) => {
  const localtime = createLocaltime(t, BERLIN, 'Europe/Berlin');
  for (const [TZ, zone] of [
    ['Asia/Tokyo', 'Asia/Tokyo'],
    [':Asia/Tokyo', 'Asia/Tokyo'],
    [`:${localtime}`, 'Europe/Berlin'],
    ['', 'UTC'],
    ['UTC0', 'UTC'],
    ['JST-9', 'Etc/GMT-9'],
    ['GMT+3', 'Etc/GMT+3'],
    ['IST-5:30', 'refused'],
    [BERLIN, 'refused'],
    ['Mars/Olympus', 'refused'],
  ])
    assert.deepEqual(find(TZ, localtime, 'UTC'), [zone, null], TZ);
  assert.deepEqual(find('Asia/Kolkata', localtime, 'Asia/Calcutta'), ['Asia/Calcutta', null], 'the stored name');
});
