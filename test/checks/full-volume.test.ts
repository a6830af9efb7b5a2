import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { cleanEnvironment } from './clean-environment.ts';
import { missingHistoryReason } from './released/checkout.ts';

/** A run that reaches this timeout is hung. */
const TIMEOUT_MS = 1_200_000;

test('the runbook recovers volumes that 0.5.0 has filled', (t) => {
  const env = cleanEnvironment();
  if (spawnSync('unshare', ['--mount', 'true'], { env }).status !== 0)
    return t.skip('a mount namespace needs root and unshare');
  const reason = missingHistoryReason();
  if (reason !== undefined) return t.skip(reason);
  const scenario = join(import.meta.dirname, 'full-volume', 'scenario-process.ts');
  const options = { env, stdio: 'inherit', timeout: TIMEOUT_MS, killSignal: 'SIGKILL' } as const;
  assert.equal(
    spawnSync('unshare', ['--mount', process.execPath, '--test-reporter=spec', scenario], options).status,
    0,
  );
});
