import { existsSync } from 'node:fs';
import type { CommandContext } from '../action.ts';
import { findOwnUser } from '../own-user.ts';
import type { CronOptions } from './cron-options.ts';
import type { CronLine } from './load-crontab.ts';

/** How to start a command. It depends only on the local file, the runner's environment and the time of the run. */
export interface Invocation {
  readonly file: string;
  readonly args: readonly string[];
  readonly env: CommandContext['environment'];
  readonly cwd: string;
  readonly input: string;
}

/** The search path that Debian's and cronie's cron set. */
const CRON_PATH = '/usr/bin:/bin';

/**
 * Becomes another user, and then the command. `spawn` cannot do that, because libuv drops the supplementary groups
 * (`uv__process_child_init`). The command's variables arrive as data, so that none of them can affect this process
 * while it is root. Node ignores two signals, and a handler restores their defaults for the next program.
 */
const SWITCH_USER_SCRIPT = `
const { account, file, args, env, cwd } = JSON.parse(process.env.INVOCATION);
for (const signal of ['SIGPIPE', 'SIGXFSZ']) process.on(signal, () => {});
process.initgroups(account.name, account.gid);
process.setgid(account.gid);
process.setuid(account.uid);
try {
  process.chdir(cwd);
} catch {}
require('node:fs').accessSync(file, require('node:fs').constants.X_OK);
process.execve(file, [file, ...args], env);`;

/**
 * Another user's command gets only HOME, LOGNAME, USER, SHELL, PATH and the file's variables. A command of the runner's
 * own user inherits the runner's environment, except for the `XCRON_` variables. In cron's dialect, a command starts in
 * HOME, or in / if it cannot enter HOME. Root runs another user's command with that user's groups and home.
 */
export function buildInvocation(
  { command, input, variables, account }: CronLine,
  { dialect }: Pick<CronOptions, 'dialect'>,
  environment: CommandContext['environment'],
): Invocation {
  const file = variables.SHELL || '/bin/sh';
  const args = ['-c', command];
  if (account !== null) {
    const { name, home } = account;
    const env = { PATH: CRON_PATH, HOME: home, USER: name, ...variables, SHELL: file, LOGNAME: name };
    const INVOCATION = JSON.stringify({ account, file, args, env, cwd: env.HOME });
    return { file: process.execPath, args: ['-e', SWITCH_USER_SCRIPT], env: { INVOCATION }, cwd: '/', input };
  }
  const inherited = omitOwnVariables(environment);
  if (dialect === 'supercronic') return { file, args, env: { ...inherited, ...variables }, cwd: '.', input };
  const { username, homedir } = findOwnUser();
  const env = { PATH: CRON_PATH, HOME: homedir, ...inherited, ...variables, SHELL: file };
  // The dot resolves only in a directory that this user can enter.
  const hasHome = existsSync(`${env.HOME}/.`);
  return { file, args, env: { ...env, LOGNAME: username ?? inherited.LOGNAME }, cwd: hasHome ? env.HOME : '/', input };
}

/** These variables hold xcron's token and secrets. */
export const omitOwnVariables = (environment: Invocation['env']): Invocation['env'] =>
  Object.fromEntries(Object.entries(environment).filter(([name]) => !name.startsWith('XCRON_')));
