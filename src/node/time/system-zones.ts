import { closeSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock, Timer } from '../../clock.ts';
import { getZoneData, useZoneData } from '../../schedule/time-zone.ts';
import { parseTzif } from '../../schedule/zone-file.ts';

/**
 * The time zone data of the operating system. It is renewed with the system's packages, as for cron, while Node's own
 * data is as old as Node. The newer of the two is used.
 */
interface SystemZones {
  readonly directory: string;
  /** Such as `2027a`. */
  readonly version: string;
}

/** As for programs in C, the variable TZDIR names another directory. */
const DIRECTORY = '/usr/share/zoneinfo';
/**
 * The files with the version: on Linux the source of the data, with a comment above it, and on macOS and BSD a file of
 * its own.
 */
const VERSION_FILES = ['tzdata.zi', '+VERSION'];
const VERSION = /^(?:# version )?(20[0-9]{2}[a-z]{1,2})\b/;
const VERSION_BYTES = 64;
/** The largest file has less than 4 KB, or 8 in an older form. */
const ZONE_FILE_BYTES_MAX = 64 * 1_024;
const LOOK_EVERY_MS = 60_000;

/** Null if the system has no time zone data, or does not say which version. */
export function findSystemZones(environment: Readonly<Record<string, string | undefined>>): SystemZones | null {
  const directory = environment.TZDIR || DIRECTORY;
  for (const file of VERSION_FILES) {
    const version = VERSION.exec(readStart(join(directory, file), VERSION_BYTES)?.toString('latin1') ?? '')?.[1];
    if (version !== undefined) return { directory, version };
  }
  return null;
}

export const isNewerThanNodes = ({ version }: SystemZones): boolean => version > (process.versions.tz ?? '');

/**
 * Uses the data of the system if it is newer than Node's, from now on and whenever it is renewed. The leader then
 * corrects the due times of all tasks that it changes.
 */
export function followSystemZones(clock: Clock): Timer {
  use(findSystemZones(process.env));
  let seen = getZoneData()?.version;
  let timer: Timer;
  const arm = (): void => {
    timer = clock.setTimer(LOOK_EVERY_MS, () => {
      const found = findSystemZones(process.env);
      // A package is installed file by file. So a new version is used only when it is seen for the second time.
      if (found?.version === seen) use(found);
      seen = found?.version;
      arm();
    });
  };
  arm();
  return { cancel: () => timer.cancel() };
}

function use(found: SystemZones | null): void {
  const wanted = found !== null && isNewerThanNodes(found) ? found : null;
  if (wanted?.version === getZoneData()?.version) return;
  useZoneData(wanted === null ? null : { version: wanted.version, zone: (name) => readZone(wanted, name) });
}

function readZone({ directory }: SystemZones, name: string) {
  const bytes = readStart(join(directory, name), ZONE_FILE_BYTES_MAX);
  return bytes === null ? null : parseTzif(bytes);
}

function readStart(path: string, bytesMax: number): Buffer | null {
  let file: number | undefined;
  try {
    file = openSync(path, 'r');
    const bytes = Buffer.alloc(bytesMax);
    return bytes.subarray(0, readSync(file, bytes, 0, bytesMax, 0));
  } catch {
    return null;
  } finally {
    if (file !== undefined) closeSync(file);
  }
}
