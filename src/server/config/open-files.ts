import { readFileSync } from 'node:fs';
import { FALLBACK_MAX_IN_FLIGHT } from '../../node/delivery/limits.ts';
import { DEFAULT_MAX_IN_FLIGHT } from '../../node/limits.ts';

/** File descriptors reserved for API clients, workers, NATS and the data directory, which callbacks must not use. */
const RESERVED_FILES = 2_048;
/** Each slot has one connection in use, and the pool keeps at most one idle connection per slot. */
const FILES_PER_SLOT = 2;

const filesNeeded = (maxInFlight: number): number => FILES_PER_SLOT * maxInFlight + RESERVED_FILES;

/** The highest `max_in_flight` for a file descriptor limit. Any limit allows the fallback. */
const supportedInFlight = (filesMax: number): number =>
  Math.max(FALLBACK_MAX_IN_FLIGHT, Math.floor((filesMax - RESERVED_FILES) / FILES_PER_SLOT));

export const computeDefaultMaxInFlight = (filesMax = readOpenFilesLimit()): number =>
  Math.min(DEFAULT_MAX_IN_FLIGHT, supportedInFlight(filesMax), Math.floor(filesMax / FILES_PER_SLOT));

/** Returns an error message if the file descriptor limit is too low for this value, and null otherwise. */
export function checkMaxInFlight(maxInFlight: number, filesMax = readOpenFilesLimit()): string | null {
  const supported = supportedInFlight(filesMax);
  if (maxInFlight <= supported) return null;
  return (
    `max_in_flight = ${maxInFlight} needs ${filesNeeded(maxInFlight)} file descriptors, but the limit of this process is ${filesMax}. ` +
    `Raise the hard limit (ulimit -n, LimitNOFILE in systemd, --ulimit nofile in Docker), or set max_in_flight to ${supported} or less`
  );
}

/**
 * Returns the soft RLIMIT_NOFILE of this process, or infinity if it has none, as on Windows. Node raises the soft limit
 * to the hard limit at startup ("Raise the open file descriptor limit" in its src/node.cc), so the result can be higher
 * than `ulimit -n` in the parent shell.
 */
export function readOpenFilesLimit(): number {
  const limit = Number(readProcLimit() ?? readOpenFilesLimitFromReport());
  return limit > 0 ? limit : Number.POSITIVE_INFINITY;
}

function readProcLimit(): string | undefined {
  try {
    return /^Max open files +(\S+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1];
  } catch {
    // Only Linux has this file.
    return undefined;
  }
}

/** The diagnostic report is Node's only API for resource limits. It takes a few milliseconds. */
export function readOpenFilesLimitFromReport(): number | string | undefined {
  const report = process.report as typeof process.report & { excludeNetwork: boolean };
  const { excludeNetwork } = report;
  // Otherwise the report does a blocking reverse DNS lookup for each open socket.
  report.excludeNetwork = true;
  try {
    const { userLimits } = report.getReport() as { userLimits?: { open_files?: { soft: number | string } } };
    return userLimits?.open_files?.soft;
  } finally {
    report.excludeNetwork = excludeNetwork;
  }
}
