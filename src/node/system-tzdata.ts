import { closeSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock, Timer } from '../lib/base/clock.ts';
import { getZoneData, setZoneData } from '../schedule/zones/time-zone.ts';
import { parseTzif } from '../schedule/zones/zone-file.ts';

/**
 * The operating system's time zone data. System packages update it, as for cron, whereas Node's bundled data is as old
 * as the Node release. The newer of the two is used.
 */
interface SystemTzdata {
  readonly directory: string;
  /** The tzdata version, such as `2027a`. */
  readonly version: string;
}

/** As with the C library, the TZDIR environment variable overrides this directory. */
const DEFAULT_DIRECTORY = '/usr/share/zoneinfo';
/**
 * The files that contain the version: on Linux a comment at the top of the tzdata source, on macOS and BSD a separate
 * file.
 */
const VERSION_FILES = ['tzdata.zi', '+VERSION'];
const VERSION = /^(?:# version )?(20[0-9]{2}[a-z]{1,2})\b/;
const VERSION_BYTES = 64;
/** The largest zone file is under 4 KB, or 8 KB in an older format. */
const ZONE_FILE_BYTES_MAX = 64 * 1_024;
const POLL_INTERVAL_MS = 60_000;

/** Finds the system's time zone data. Returns null if there is none, or if its version is unknown. */
export function findSystemTzdata(environment: Readonly<Record<string, string | undefined>>): SystemTzdata | null {
  const directory = environment.TZDIR || DEFAULT_DIRECTORY;
  for (const file of VERSION_FILES) {
    const version = VERSION.exec(readFilePrefix(join(directory, file), VERSION_BYTES)?.toString('latin1') ?? '')?.[1];
    if (version !== undefined) return { directory, version };
  }
  return null;
}

export const isNewerThanBundled = ({ version }: SystemTzdata): boolean => version > (process.versions.tz ?? '');

/**
 * Uses the system's time zone data whenever it is newer than Node's, and polls for updates. The leader then corrects
 * the due times of the affected tasks.
 */
export function watchSystemTzdata(clock: Clock): Timer {
  applyTzdata(findSystemTzdata(process.env));
  let lastVersion = getZoneData()?.version;
  let timer: Timer;
  const arm = (): void => {
    timer = clock.setTimer(POLL_INTERVAL_MS, () => {
      const found = findSystemTzdata(process.env);
      // A package is installed file by file, so a new version is used only after two consecutive polls have seen it.
      if (found?.version === lastVersion) applyTzdata(found);
      lastVersion = found?.version;
      arm();
    });
  };
  arm();
  return { cancel: () => timer.cancel() };
}

function applyTzdata(found: SystemTzdata | null): void {
  const wanted = found !== null && isNewerThanBundled(found) ? found : null;
  if (wanted?.version === getZoneData()?.version) return;
  setZoneData(wanted === null ? null : { version: wanted.version, zone: (name) => readZone(wanted, name) });
}

function readZone({ directory }: SystemTzdata, name: string) {
  const bytes = readFilePrefix(join(directory, name), ZONE_FILE_BYTES_MAX);
  return bytes === null ? null : parseTzif(bytes);
}

function readFilePrefix(path: string, bytesMax: number): Buffer | null {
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
