import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { ROOT } from '../../support/project-files.ts';
import { cleanEnvironment } from '../clean-environment.ts';
import type { CommandBlock } from './sections.ts';

/**
 * A fake machine in a folder. The runbook's changes to `/opt`, `/etc` and `/var` go there, so they need no root access.
 */
export interface FakeMachine {
  readonly url: string;
  path(absolute: string): string;
  /** Runs a command block verbatim, except for relocated paths and addresses. */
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

interface MachineOptions {
  /** Replaces the address of the node in the commands. */
  readonly url: string;
  /** Further texts in the commands, and what replaces them. */
  readonly replacements: Readonly<Record<string, string>>;
  /** The variables that the shell starts with. */
  readonly variables: Readonly<Record<string, string>>;
}

export function createFakeMachine({ url, replacements, variables }: MachineOptions): FakeMachine {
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
  const relocate = (commands: string): string =>
    Object.entries(replacements).reduce(
      (script, [text, replacement]) => script.replaceAll(text, replacement),
      commands
        .replace(/(?<![\w/.$])\/(?=(?:opt|etc|var|usr\/local)\/)/g, `${folder}/`)
        .replace(/https?:\/\/127\.0\.0\.1:8000/g, url),
    );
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
        env: { ...environment, XCRON_MACHINE: folder, ...variables },
      });
      const journal = path('/var/log/xcron.journal');
      const journalTail = existsSync(journal) ? readFileSync(journal, 'utf8').split('\n').slice(-20).join('\n') : '';
      return { code: status, output: `${script}\n${stdout}${stderr}\nits journal:\n${journalTail}` };
    },
    remove: () => removeOwn(folder),
  };
}
