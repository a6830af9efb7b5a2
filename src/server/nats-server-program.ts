import { spawnSync } from 'node:child_process';
import { resolve } from 'node:path';
import { ok, type Result, refused } from '../lib/base/result.ts';

/** Failover needs no-responders replies, and the admin service headers (nats.docs, release_notes/whats_new_22.md). */
const VERSION_MIN = { major: 2, minor: 2 };
const VERSION_TIMEOUT_MS = 10_000;
const INSTALL_HINT =
  `install version ${VERSION_MIN.major}.${VERSION_MIN.minor} or newer with "apt install nats-server", with "brew install nats-server" ` +
  'or from https://github.com/nats-io/nats-server/releases, or set XCRON_NATS_SERVER to its path';

export interface NatsServerProgram {
  readonly file: string;
  readonly version: string;
  /** Only PATH, because the node's own environment contains secrets. */
  readonly env: { readonly PATH: string };
}

/** Finds nats-server and checks its version. Debian installs it in /usr/sbin, which is not on a user's PATH. */
export function findNatsServer(environment: NodeJS.ProcessEnv): Result<NatsServerProgram, string> {
  const name = environment.XCRON_NATS_SERVER || 'nats-server';
  const file = name.includes('/') ? resolve(name) : name;
  const env = { PATH: `${environment.PATH || '/usr/local/bin:/usr/bin'}:/usr/sbin` };
  const { error, stdout } = spawnSync(file, ['--version'], { env, encoding: 'utf8', timeout: VERSION_TIMEOUT_MS });
  if (error !== undefined) {
    const { code } = error as NodeJS.ErrnoException;
    return refused(`${file} ${code === 'ENOENT' ? 'was not found' : `cannot be run (${code})`}: ${INSTALL_HINT}`);
  }
  const [version, major, minor] = /(\d+)\.(\d+)\.\d+/.exec(stdout) ?? [];
  if (version === undefined) return refused(`${file} does not report a version: ${INSTALL_HINT}`);
  const isTooOld = (Number(major) - VERSION_MIN.major || Number(minor) - VERSION_MIN.minor) < 0;
  return isTooOld ? refused(`${file} ${version} is too old: ${INSTALL_HINT}`) : ok({ file, version, env });
}
