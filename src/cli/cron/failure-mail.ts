import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import type { ReceivedRun } from '../../client/worker/worker-types.ts';
import type { Environment } from '../../server/config/configuration.ts';
import { isMailAddress } from '../../tasks/callbacks/mail-url.ts';
import type { ApiClient } from '../client/api-client.ts';
import { omitOwnVariables } from './invocation.ts';
import type { CronLine } from './load-crontab.ts';
import { listRecipients } from './mailto.ts';

/** A run's result waits for the mail, so this and KILL_GRACE_MS must fit into DEADLINE_MARGIN_MS. */
const SENDMAIL_TIMEOUT_MS = 15_000;
/** A line of a mail has at most 998 bytes (RFC 5322 §2.1.1). */
const LONG_LINE = /.{240}(?=.)/gu;

const findSendmail = ({ PATH = '' }: Environment): string | undefined =>
  [...PATH.split(':').filter(Boolean), '/usr/sbin'].map((directory) => resolve(directory, 'sendmail')).find(existsSync);

/** Returns why the failures of a line cannot be mailed, or null. A local user's mail is not worth a refusal. */
export function findMailProblem(lines: readonly CronLine[], environment: Environment): string | null {
  const line = lines.find(
    ({ schedule, variables }) => schedule && listRecipients(variables.MAILTO).join().includes('@'),
  );
  if (line === undefined || findSendmail(environment) !== undefined) return null;
  return (
    `${line.location} has a MAILTO, but its failures would reach nobody: install sendmail, set the node's ` +
    '--on-failure-url, or use --mailto with --smtp-url and --mail-allow. For no alerts, pass --on-failure-url off'
  );
}

/** Resolves to false if no node responds, because a second report of a failure is better than none. */
export async function hasDefaultAlert(api: ApiClient): Promise<boolean> {
  const caller = await api.send({ route: 'whoAmI', method: 'GET', path: '/v1/whoami' });
  return caller.ok && caller.json.has_default_alert === true;
}

/** Whether the node sends no alert for this failure, although the line's `attempts` and `alert_after` call for one. */
export async function isMailDue(api: ApiClient, line: CronLine, run: ReceivedRun | undefined): Promise<boolean> {
  const { attempts = 1, alert_after: threshold = 1 } = line.settings;
  if (listRecipients(line.variables.MAILTO).length === 0 || (run && run.attempt < attempts)) return false;
  if (await hasDefaultAlert(api)) return false;
  const task = run && (await api.send({ route: 'readTask', method: 'GET', path: `/v1/tasks/${run.taskId}` }));
  return !task?.ok || (task.json.on_failure === null && (task.json.failed_runs ?? 0) + 1 >= threshold);
}

/** As in cron, `-t` takes the recipients from the header, and `-i` keeps a line with a dot from ending the mail. */
export async function sendMail(app: string, line: CronLine, text: string, environment: Environment): Promise<void> {
  const { MAILTO, MAILFROM: from = '' } = line.variables;
  const hasSender = isMailAddress(from);
  const message = [
    ...(hasSender ? [`From: ${from}`] : []),
    `To: ${listRecipients(MAILTO).join(', ')}`,
    `Subject: xcron: ${app}:${line.name} failed on ${hostname()}`,
    'Auto-Submitted: auto-generated',
    'MIME-Version: 1.0',
    'Content-Type: text/plain; charset=utf-8',
    'Content-Transfer-Encoding: 8bit',
    '',
    `${line.location}\n${text}\n`.replace(LONG_LINE, '$&\n'),
  ];
  const args = ['-i', '-t', ...(hasSender ? ['-f', from] : [])];
  const options = { env: omitOwnVariables(environment), timeout: SENDMAIL_TIMEOUT_MS, killSignal: 'SIGKILL' } as const;
  const sent = promisify(execFile)(findSendmail(environment) ?? 'sendmail', args, options);
  sent.child.stdin?.on('error', () => {}).end(message.join('\n'));
  await sent;
}
