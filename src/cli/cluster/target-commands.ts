import type { Command } from 'commander';
import { formatTable } from '../../text/table.ts';
import { escapeControlCharacters } from '../../text/untrusted-text.ts';
import { type ActionRunner, type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { addServerOptions, openClient, printFailure, type ServerOptions } from '../client/server-options.ts';
import { getArrayField, getJsonField, getStringField, readPage } from '../client/task-responses.ts';
import { type ClusterOptions, runAdminOperation } from './cluster-commands.ts';

/** Adds `xcron target`, which inspects and configures callback targets. */
export function addTargetCommands(program: Command, run: ActionRunner): void {
  const target = program.command('target').description('inspect and manage callback targets');

  addServerOptions(target.command('list'))
    .description(
      'list the targets that are down, have a backlog or have their own concurrency limit, with their queues, and the health checks',
    )
    .option('--json', "print the API's JSON")
    .action((options: TargetOptions) => run((context) => listTargets(options, context)));

  addServerOptions(target.command('retry'))
    .description(
      'probe the targets under a URL now, and send their pending retries; use it as the last step of a deploy',
    )
    .argument('<URL>', 'the URL of a task, a URL prefix, or a target as "xcron target list" shows it')
    .option('--json', "print the API's JSON")
    .action((url: string, options: TargetOptions) => run((context) => retryTarget(url, options, context)));

  addServerOptions(target.command('set'))
    .description('set the concurrency limit of a target, the health check of a URL prefix, or both')
    .argument(
      '<URL>',
      'scheme, host and port, such as https://api.example; a health check can be limited to a path under it',
    )
    .option('--concurrency <N>', 'maximum number of requests in flight to the origin, across all nodes, or "default"')
    .option(
      '--health-check <URL>',
      'a URL, a path such as /healthz, or "none"; runs under the prefix wait while the check fails',
    )
    .option('--json', "print the API's JSON")
    .action((url: string, options: SetOptions) => run((context) => setTarget(url, options, context)));
}

interface SetOptions extends ClusterOptions {
  readonly concurrency?: string;
  readonly healthCheck?: string;
}

async function setTarget(url: string, options: SetOptions, context: CommandContext): Promise<ExitCode> {
  const { concurrency, healthCheck } = options;
  if (concurrency === undefined && healthCheck === undefined) {
    context.terminal.err('xcron: there is nothing to set: give --concurrency, --health-check, or both');
    return EXIT_CODES.usage;
  }
  const input = {
    url,
    ...(concurrency === undefined ? {} : { concurrency: readConcurrency(concurrency) }),
    ...(healthCheck === undefined ? {} : { health_check: /^none$/i.test(healthCheck) ? null : healthCheck }),
  };
  return runAdminOperation('set-target', input, options, context);
}

/** Parses `--concurrency`. A non-numeric value is passed on unchanged, for the node to reject. */
function readConcurrency(given: string): number | string | null {
  if (given === 'default') return null;
  return /^\d+$/.test(given) ? Number(given) : given;
}

interface TargetOptions extends ServerOptions {
  readonly json?: true;
}

async function listTargets(options: TargetOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  const client = openClient(options, context);
  if (client == null) return EXIT_CODES.usage;
  const all = await client.send({ method: 'GET', path: '/v1/targets' });
  // A token with a namespace may read only the statistics, which cover its own targets.
  const isScoped = !all.ok && all.code === 'forbidden';
  const response = isScoped ? await client.send({ method: 'GET', path: '/v1/targets/stats' }) : all;
  if (!response.ok) return printFailure(terminal, response);
  const { items } = readPage(response.json);
  const targets = isScoped ? items.flatMap(expandOutages) : items;
  const lines = formatTables(
    targets,
    getJsonField(response.json, 'overflow'),
    getJsonField(response.json, 'health_checks'),
    terminal.width,
  );
  if (options.json === true) terminal.out(response.text.trimEnd());
  else if (lines.length === 0)
    terminal.err('no runs are waiting for a target, and no target has its own concurrency limit or a health check');
  else for (const line of lines) terminal.out(line);
  if (getJsonField(response.json, 'more') === true || getJsonField(response.json, 'complete') === false)
    terminal.err(`showing the first ${targets.length}; there are more`);
  return EXIT_CODES.done;
}

/** The statistics nest the outages in their target, whereas the table has a row for each route that is down. */
function expandOutages(stats: unknown): readonly unknown[] {
  const outages = getArrayField(stats, 'outages');
  const own = outages.find((outage) => getStringField(outage, 'target') === getStringField(stats, 'target'));
  return [Object.assign({}, stats, own), ...outages.filter((outage) => outage !== own)];
}

const COLUMNS = ['TARGET', 'STATE', 'SINCE', 'REASON', 'WAITING', 'OLDEST', 'CONCURRENCY', 'CONNECTED', 'QUEUED'];

const QUEUE_COLUMNS = ['TARGET', 'NAMESPACE', 'LIMIT', 'QUEUE', 'DEPTH', 'OLDEST', 'BLOCKED BY'];

const WORKER_COLUMNS = ['WORKER', 'DEPTH', 'OLDEST', 'POLLERS', 'SLOTS'];

const OPTIONAL_COLUMNS = ['OLDEST', 'CONNECTED', 'WAITING', 'SINCE', 'QUEUE'];

/** Formats the tables of targets, of worker names, of queues and of health checks. An empty table is omitted. */
function formatTables(
  targets: readonly unknown[],
  overflow: unknown,
  healthChecks: unknown,
  width?: number,
): readonly string[] {
  const queueRows = [
    ...targets.flatMap((target) => formatQueueRows(getStringField(target, 'target'), target)),
    ...formatQueueRows('(overflow)', overflow),
  ];
  const checks: readonly unknown[] = Array.isArray(healthChecks) ? healthChecks : [];
  const checkRows = checks.map((check) => [
    escapeControlCharacters(getStringField(check, 'prefix')),
    escapeControlCharacters(getStringField(check, 'url')),
  ]);
  return [
    { columns: COLUMNS, rows: targets.map(formatTargetRow) },
    { columns: WORKER_COLUMNS, rows: targets.flatMap(formatWorkerRows) },
    { columns: QUEUE_COLUMNS, rows: queueRows },
    { columns: ['PREFIX', 'HEALTH CHECK'], rows: checkRows },
  ]
    .filter(({ rows }) => rows.length > 0)
    .flatMap(({ columns, rows }, index) => [
      ...(index === 0 ? [] : ['']),
      ...formatTable(columns, rows, width, OPTIONAL_COLUMNS),
    ]);
}

function formatWorkerRows(target: unknown): readonly (readonly string[])[] {
  const worker = getJsonField(target, 'worker');
  if (worker === undefined) return [];
  const cells = ['depth', 'oldest_scheduled_at', 'pollers', 'slots'].map((name) => getStringField(worker, name));
  return [[getStringField(target, 'target'), ...cells].map((cell) => escapeControlCharacters(cell) || '-')];
}

/** The API reports jobs on hold as `circuit_breaker`, because older clients know no other kind for them. */
const formatQueueKind = (queue: unknown): string =>
  getJsonField(queue, 'hold') === undefined ? getStringField(queue, 'kind') : 'on_hold';

/** The response contains only the largest queues, so a last row accounts for the rest of the backlog. */
function formatQueueRows(target: string, backlog: unknown): readonly (readonly string[])[] {
  const listed = getJsonField(backlog, 'queues');
  const queues: readonly unknown[] = Array.isArray(listed) ? listed : [];
  const rows = queues.map((queue) => [
    getJsonField(queue, 'job') === undefined ? target : `${target}/${getStringField(queue, 'job')}`,
    getStringField(queue, 'namespace'),
    getStringField(queue, 'limit'),
    `${formatQueueKind(queue)}${getJsonField(queue, 'slow_path') === true ? ' (slow path)' : ''}`,
    getStringField(queue, 'depth'),
    getStringField(queue, 'oldest_scheduled_at'),
    getStringField(queue, getJsonField(queue, 'hold') === undefined ? 'blocked_by' : 'hold'),
  ]);
  const listedDepth = queues.reduce<number>((sum, queue) => sum + Number(getStringField(queue, 'depth')), 0);
  const unlistedDepth = Number(getStringField(backlog, 'queued')) - listedDepth;
  if (unlistedDepth > 0) rows.push([target, '', '', '(other queues)', String(unlistedDepth), '', '']);
  return rows.map((row) => row.map((cell) => escapeControlCharacters(cell) || '-'));
}

const formatTargetRow = (target: unknown): readonly string[] => [
  ...['target', 'state', 'since', 'reason', 'waiting', 'oldest_scheduled_at', 'concurrency'].map(
    (name) => escapeControlCharacters(getStringField(target, name)) || '-',
  ),
  formatConnected(getJsonField(target, 'connected')),
  escapeControlCharacters(getStringField(target, 'queued')) || '-',
];

/**
 * Formats the total concurrency of the workers connected to `xcron://NAME`, and since when they have been connected.
 */
const formatConnected = (connected: unknown): string =>
  connected === undefined ? '-' : `${getStringField(connected, 'places')} since ${getStringField(connected, 'since')}`;

async function retryTarget(url: string, options: TargetOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  const body = JSON.stringify({ url });
  const response = await openClient(options, context)?.send({ method: 'POST', path: '/v1/targets/retry', body });
  if (response === undefined) return EXIT_CODES.usage;
  if (!response.ok) return printFailure(terminal, response);
  const { items: targets } = readPage(response.json);
  if (options.json === true) terminal.out(response.text.trimEnd());
  else if (targets.length === 0) {
    terminal.out(`no runs are waiting for ${escapeControlCharacters(url)}, and it is not known to be down`);
    terminal.err('To retry its dead letters, use "xcron task retry --target URL".');
  } else for (const target of targets) terminal.out(formatRetryResult(target));
  return EXIT_CODES.done;
}

function formatRetryResult(target: unknown): string {
  const name = escapeControlCharacters(getStringField(target, 'target'));
  const waiting = getStringField(target, 'waiting');
  const runs = `${waiting} ${waiting === '1' ? 'run' : 'runs'}`;
  const state = getStringField(target, 'state');
  if (state === 'returning') return `${name} has recovered; left to send: ${runs}`;
  return waiting === '0'
    ? `${name} is down, and no runs are waiting for it`
    : `${name} is being retried now, for ${runs}`;
}
