/** Runs nodes with the system's resolver against silent name servers, and against hosts with broken addresses. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { cleanEnvironment } from './clean-environment.ts';

/** The network has only loopback. When the shell ends, the kernel ends all other processes. */
const IN_NAMESPACES = [
  '--net',
  '--pid',
  '--mount-proc',
  '--kill-child',
  'sh',
  '-c',
  'ip link set lo up && "$@"; exit',
  'sh',
];
/** A run that reaches this timeout is hung. */
const TIMEOUT_MS = 600_000;

test('silent name servers and broken addresses', (t) => {
  const env = cleanEnvironment(['/usr/sbin']);
  if (spawnSync('unshare', [...IN_NAMESPACES, 'true'], { env }).status !== 0)
    return t.skip('network namespaces need root, unshare and ip');
  const scenario = [
    process.execPath,
    '--test-reporter=spec',
    join(import.meta.dirname, 'name-servers', 'scenario-process.ts'),
  ];
  const options = { env, stdio: 'inherit', timeout: TIMEOUT_MS, killSignal: 'SIGKILL' } as const;
  assert.equal(spawnSync('unshare', [...IN_NAMESPACES, ...scenario], options).status, 0);
});
