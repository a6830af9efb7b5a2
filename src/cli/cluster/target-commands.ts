import type { Command } from 'commander';
import { type Asked, EXIT, type ExitCode, type Run } from '../action.ts';
import { openClient, type ServerOptions, sayFailure, withServerOptions } from '../client/server-options.ts';
import { member, readPage, text } from '../client/task-answer.ts';
import { printable, table } from '../terminal.ts';
import { askVerb, type ClusterOptions } from './cluster-commands.ts';

/** `xcron target`: what tasks call. */
export function addTargetCommands(program: Command, run: Run): void {
  const target = program.command('target').description('operate the targets of callbacks');

  withServerOptions(target.command('list'))
    .description(
      'list the targets that are down, have a backlog or have their own concurrency, with their queues, and the health checks',
    )
    .option('--json', "print the API's JSON")
    .action((options: TargetOptions) => run((asked) => listTargets(options, asked)));

  withServerOptions(target.command('retry'))
    .description(
      'probe the targets below a URL now, and send their waiting retries; use it as the last step of a deploy',
    )
    .argument('<URL>', 'the URL of a task, a URL prefix, or a target as "xcron target list" shows it')
    .option('--json', "print the API's JSON")
    .action((url: string, options: TargetOptions) => run((asked) => retryTarget(url, options, asked)));

  withServerOptions(target.command('set'))
    .description('set the concurrency of a target, the health check of a URL prefix, or both')
    .argument(
      '<URL>',
      'scheme, host and port, such as https://api.example; a health check can be limited to a path below it',
    )
    .option('--concurrency <N>', 'how many requests all nodes together send to the origin at a time, or "default"')
    .option(
      '--health-check <URL>',
      'a URL, a path such as /healthz, or "none"; runs below the prefix wait while the check fails',
    )
    .option('--json', "print the API's JSON")
    .action((url: string, options: SetOptions) => run((asked) => setTarget(url, options, asked)));
}

interface SetOptions extends ClusterOptions {
  readonly healthCheck?: string;
}

async function setTarget(url: string, options: SetOptions, asked: Asked): Promise<ExitCode> {
  const { concurrency, healthCheck } = options;
  if (concurrency === undefined && healthCheck === undefined) {
    asked.terminal.err('xcron: there is nothing to set: give --concurrency, --health-check, or both');
    return EXIT.usage;
  }
  const input = {
    url,
    ...(concurrency === undefined ? {} : { concurrency: readConcurrency(concurrency) }),
    ...(healthCheck === undefined ? {} : { health_check: /^none$/i.test(healthCheck) ? null : healthCheck }),
  };
  return askVerb('set-target', input, options, asked);
}

/** What is no number is left to the node to refuse. */
function readConcurrency(given: string): number | string | null {
  if (given === 'default') return null;
  return /^\d+$/.test(given) ? Number(given) : given;
}

interface TargetOptions extends ServerOptions {
  readonly json?: true;
}

async function listTargets(options: TargetOptions, asked: Asked): Promise<ExitCode> {
  const { terminal } = asked;
  const answer = await openClient(options, asked)?.send({ method: 'GET', path: '/v1/targets' });
  if (answer === undefined) return EXIT.usage;
  if (!answer.ok) return sayFailure(terminal, answer);
  const { items: targets } = readPage(answer.json);
  const lines = formatTables(targets, member(answer.json, 'overflow'), member(answer.json, 'health_checks'));
  if (options.json === true) terminal.out(answer.text.trimEnd());
  else if (lines.length === 0)
    terminal.err('no run waits for a target, and no target has its own concurrency or a health check');
  else for (const line of lines) terminal.out(line);
  if (member(answer.json, 'more') === true) terminal.err(`these are the first ${targets.length}; there are more`);
  return EXIT.done;
}

const COLUMNS = ['TARGET', 'STATE', 'SINCE', 'REASON', 'WAITING', 'OLDEST', 'CONCURRENCY', 'CONNECTED', 'QUEUED'];

const QUEUE_COLUMNS = ['TARGET', 'NAMESPACE', 'LIMIT', 'QUEUE', 'DEPTH', 'OLDEST', 'BLOCKED BY'];

/** Formats the tables of targets, of their queues and of health checks. An empty table is omitted. */
function formatTables(targets: readonly unknown[], overflow: unknown, healthChecks: unknown): readonly string[] {
  const queueRows = [
    ...targets.flatMap((target) => formatQueueRows(text(target, 'target'), target)),
    ...formatQueueRows('(overflow)', overflow),
  ];
  const checks: readonly unknown[] = Array.isArray(healthChecks) ? healthChecks : [];
  const checkRows = checks.map((check) => [printable(text(check, 'prefix')), printable(text(check, 'url'))]);
  return [
    { columns: COLUMNS, rows: targets.map(rowOf) },
    { columns: QUEUE_COLUMNS, rows: queueRows },
    { columns: ['PREFIX', 'HEALTH CHECK'], rows: checkRows },
  ]
    .filter(({ rows }) => rows.length > 0)
    .flatMap(({ columns, rows }, index) => [...(index === 0 ? [] : ['']), ...table(columns, rows)]);
}

/** The response contains only the largest queues, so a last row accounts for the rest of the backlog. */
function formatQueueRows(target: string, backlog: unknown): readonly (readonly string[])[] {
  const listed = member(backlog, 'queues');
  const queues: readonly unknown[] = Array.isArray(listed) ? listed : [];
  const rows = queues.map((queue) => [
    target,
    text(queue, 'namespace'),
    text(queue, 'limit'),
    `${text(queue, 'kind')}${member(queue, 'slow_path') === true ? ' (slow path)' : ''}`,
    text(queue, 'depth'),
    text(queue, 'oldest_scheduled_at'),
    text(queue, 'blocked_by'),
  ]);
  const listedDepth = queues.reduce<number>((sum, queue) => sum + Number(text(queue, 'depth')), 0);
  const unlistedDepth = Number(text(backlog, 'queued')) - listedDepth;
  if (unlistedDepth > 0) rows.push([target, '', '', '(other queues)', String(unlistedDepth), '', '']);
  return rows.map((row) => row.map((cell) => printable(cell) || '-'));
}

const rowOf = (target: unknown): readonly string[] => [
  ...['target', 'state', 'since', 'reason', 'waiting', 'oldest_scheduled_at', 'concurrency'].map(
    (name) => printable(text(target, name)) || '-',
  ),
  connectedInWords(member(target, 'connected')),
  printable(text(target, 'queued')) || '-',
];

/** How many callbacks the programs of `xcron://NAME` take at a time, and since when. */
const connectedInWords = (connected: unknown): string =>
  connected === undefined ? '-' : `${text(connected, 'places')} since ${text(connected, 'since')}`;

async function retryTarget(url: string, options: TargetOptions, asked: Asked): Promise<ExitCode> {
  const { terminal } = asked;
  const body = JSON.stringify({ url });
  const answer = await openClient(options, asked)?.send({ method: 'POST', path: '/v1/targets/retry', body });
  if (answer === undefined) return EXIT.usage;
  if (!answer.ok) return sayFailure(terminal, answer);
  const { items: targets } = readPage(answer.json);
  if (options.json === true) terminal.out(answer.text.trimEnd());
  else if (targets.length === 0) {
    terminal.out(`no run waits for ${printable(url)}, and it is not known to be down`);
    terminal.err('To retry its dead letters, use "xcron task retry --target URL".');
  } else for (const target of targets) terminal.out(retriedInWords(target));
  return EXIT.done;
}

function retriedInWords(target: unknown): string {
  const name = printable(text(target, 'target'));
  const waiting = text(target, 'waiting');
  const runs = `${waiting} ${waiting === '1' ? 'run' : 'runs'}`;
  const state = text(target, 'state');
  if (state === 'returning') return `${name} has recovered; left to send: ${runs}`;
  return waiting === '0' ? `${name} is down, and no run waits for it` : `${name} is retried now, for ${runs}`;
}
