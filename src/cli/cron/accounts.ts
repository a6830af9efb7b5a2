import { spawnSync } from 'node:child_process';
import { ok, type Result, refused } from '../../lib/base/result.ts';

/** Another user, as whom root runs a command. */
export interface Account {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
  readonly home: string;
}

/** Null means the user of this process. */
type Lookup = Result<Account | null, string>;

/** The portable user names of POSIX. They need no quoting, which would prevent the tilde expansion. */
const USER_NAME = /^\w[\w.-]{0,63}$/;
const LOOKUP_TIMEOUT_MS = 10_000;

/** Returns a function that looks each user up once. */
export function createAccountLookup(): (name: string) => Lookup {
  const known = new Map<string, Lookup>();
  return (name) => known.getOrInsertComputed(name, () => lookUpAccount(name));
}

/** Uses the shell instead of /etc/passwd, which lacks the users of a directory service and of macOS. */
function lookUpAccount(name: string): Lookup {
  if (!USER_NAME.test(name)) return refused('the word before the command is not a user name');
  const script = `id -u ${name} && id -g ${name} && printf %s ~${name}`;
  const { status, stdout } = spawnSync('/bin/sh', ['-c', script], { encoding: 'utf8', timeout: LOOKUP_TIMEOUT_MS });
  if (status !== 0) return refused(`the user ${name} was not found`);
  const [uid, gid, home = ''] = stdout.split('\n');
  const ownUid = process.geteuid?.();
  if (Number(uid) === ownUid) return ok(null);
  if (ownUid !== 0) return refused(`only root can run a command as ${name}`);
  return ok({ name, uid: Number(uid), gid: Number(gid), home });
}
