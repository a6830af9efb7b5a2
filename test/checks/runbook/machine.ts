import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { reservePort } from '../../harness/ports.ts';
import { ROOT } from '../../support/project-files.ts';
import { cleanEnvironment } from '../clean-environment.ts';
import type { CommandBlock } from './sections.ts';

/**
 * A fake machine in a folder. The runbook's changes to `/opt`, `/etc` and `/var` go there, so they need no root access.
 */
export interface FakeMachine {
  readonly url: string;
  path(absolute: string): string;
  /** Runs a command block verbatim, except for relocated paths and a free port. */
  run(block: CommandBlock): { readonly code: number | null; readonly output: string };
  remove(): void;
}

/** Stubs for the commands that need root or systemd. */
const STUBS: Readonly<Record<string, string>> = {
  useradd: ':',
  chown: ':',
  runuser: 'while [ "$1" != -- ]; do shift; done; shift; exec "$@"',
  systemctl: `exec "${process.execPath}" "${join(import.meta.dirname, 'systemctl.ts')}" "$@"`,
  journalctl: 'tail -n "$4" "$XCRON_MACHINE/var/log/xcron.journal"',
};
/** A block takes seconds on an idle machine. One that reaches this timeout is hung. */
const BLOCK_TIMEOUT_MS = 300_000;

export async function createFakeMachine(natsUrl: string): Promise<FakeMachine> {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-runbook-'));
  const path = (absolute: string): string => join(folder, absolute);
  for (const made of [
    '/opt',
    '/etc/systemd/system',
    '/var/lib',
    '/var/backups',
    '/var/log',
    '/usr/local/bin',
    '/stand-ins',
  ]) {
    mkdirSync(path(made), { recursive: true });
  }
  writeFileSync(path('/var/log/xcron.journal'), '');
  for (const [name, script] of Object.entries(STUBS)) {
    writeFileSync(path(`/stand-ins/${name}`), `#!/usr/bin/env bash\n${script}\n`);
    chmodSync(path(`/stand-ins/${name}`), 0o755);
  }
  const port = await reservePort();
  const url = `http://127.0.0.1:${port}`;
  const relocate = (commands: string): string =>
    commands
      .replace(/(?<![\w/.$])\/(?=(?:opt|etc|var|usr\/local)\/)/g, `${folder}/`)
      .replaceAll('http://127.0.0.1:8000', url)
      .replaceAll('nats://127.0.0.1:4222', natsUrl);
  const environment = cleanEnvironment([path('/stand-ins'), path('/usr/local/bin')]);
  return {
    url,
    path,
    run({ commands }) {
      const script = relocate(commands);
      const { status, stdout, stderr } = spawnSync('bash', ['--norc', '-euo', 'pipefail', '-c', script], {
        cwd: ROOT,
        encoding: 'utf8',
        timeout: BLOCK_TIMEOUT_MS,
        env: { ...environment, XCRON_MACHINE: folder, XCRON_SERVER: url, XCRON_HTTP_PORT: String(port) },
      });
      const journal = path('/var/log/xcron.journal');
      const journalTail = existsSync(journal) ? readFileSync(journal, 'utf8').split('\n').slice(-20).join('\n') : '';
      return { code: status, output: `${script}\n${stdout}${stderr}\nits journal:\n${journalTail}` };
    },
    remove: () => removeOwn(folder),
  };
}
