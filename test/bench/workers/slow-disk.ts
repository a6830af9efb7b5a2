import { execFileSync } from 'node:child_process';
import { chmodSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createTempDir } from '../own-servers.ts';

/** Simulates a network disk with a preloaded library, which delays and counts each `fsync` and `fdatasync`. */
export const FSYNC_DELAY_MS = 3;

const SOURCE = `
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static int counter;
static int (*real_fsync)(int), (*real_fdatasync)(int);

__attribute__((constructor)) static void load(void) {
  counter = open(getenv("FSYNC_COUNTER"), O_WRONLY | O_APPEND | O_CLOEXEC);
  real_fsync = dlsym(RTLD_NEXT, "fsync");
  real_fdatasync = dlsym(RTLD_NEXT, "fdatasync");
}

static void delay(void) {
  struct timespec left = {0, ${FSYNC_DELAY_MS} * 1000000};
  while (nanosleep(&left, &left) != 0 && errno == EINTR) {}
  if (write(counter, ".", 1) != 1) abort();
}

int fsync(int fd) { delay(); return real_fsync(fd); }
int fdatasync(int fd) { delay(); return real_fdatasync(fd); }
`;

export interface SlowDisk {
  readonly environment: NodeJS.ProcessEnv;
  /** Counts the delayed calls of all processes with that environment. */
  countFsyncs(): number;
}

export function createSlowDisk(cleanup: AsyncDisposableStack, compiler: string): SlowDisk {
  const folder = createTempDir(cleanup, 'slow-disk');
  const library = join(folder, 'slow-fsync.so');
  const counter = join(folder, 'fsyncs');
  execFileSync(compiler, ['-shared', '-fPIC', '-O2', '-o', library, '-x', 'c', '-', '-ldl'], { input: SOURCE });
  writeFileSync(counter, '');
  // PostgreSQL may run under another account.
  chmodSync(folder, 0o755);
  chmodSync(library, 0o755);
  chmodSync(counter, 0o666);
  return {
    environment: { ...process.env, LD_PRELOAD: library, FSYNC_COUNTER: counter },
    countFsyncs: () => statSync(counter).size,
  };
}
