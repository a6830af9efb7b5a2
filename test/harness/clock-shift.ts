import { existsSync, globSync } from 'node:fs';
import type { SystemTool } from '../../ops/tools/system-tools.ts';

/**
 * libfaketime shifts one node's clock at runtime. It sits between the process and the C library, so production code
 * needs no support for it.
 */
export const FAKETIME: SystemTool = {
  command: 'faketime',
  debianPackage: 'faketime',
  installHint: 'it exists for Linux only: run this in a Linux container',
  neededFor: 'clocks that are wrong',
};

const LIBRARIES = ['/usr/lib/*/faketime/libfaketimeMT.so.1', '/usr/lib/faketime/libfaketimeMT.so.1'];

const findLibrary = (): string => {
  const found = LIBRARIES.flatMap((pattern) => globSync(pattern)).find((path) => existsSync(path));
  if (found === undefined) throw new Error(`libfaketime is in none of ${LIBRARIES.join(', ')}`);
  return found;
};

/** Returns the environment that enables libfaketime. `clockFile` contains the clock offset in signed seconds. */
export const faketimeEnvironment = (clockFile: string): Readonly<Record<string, string>> => ({
  LD_PRELOAD: findLibrary(),
  FAKETIME_TIMESTAMP_FILE: clockFile,
  // libfaketime rereads the file once per second. Rereading it on every clock read would take most of the node's time.
  FAKETIME_CACHE_DURATION: '1',
  // Timers, leases and elections use the monotonic clock, which cannot be set on a real machine either.
  FAKETIME_DONT_FAKE_MONOTONIC: '1',
});
