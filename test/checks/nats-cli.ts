import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { findProgram } from '../../ops/tools/system-tools.ts';
import { ROOT } from '../support/project-files.ts';

const NATS_CLI_MODULE = 'github.com/nats-io/natscli/nats@v0.5.0';
const NATS_CLI_CACHE = join(ROOT, 'node_modules', '.cache', 'natscli');

export const missingNatsCliReason = (): string | false =>
  (findProgram('nats') ?? findProgram('go')) === null && 'neither nats nor go is installed';

/** Returns the directory of the `nats` command. If that is not on PATH, Go builds it once. */
export function ensureNatsCli(): string {
  const installed = findProgram('nats');
  if (installed !== null) return dirname(installed);
  if (!existsSync(join(NATS_CLI_CACHE, 'nats')))
    execFileSync('go', ['install', NATS_CLI_MODULE], { env: { ...process.env, GOBIN: NATS_CLI_CACHE } });
  return NATS_CLI_CACHE;
}
