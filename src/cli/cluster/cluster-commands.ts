import { type Command, Option } from 'commander';
import { OPERATION_REQUESTS } from '../../cluster/admin/operations/catalog.ts';
import type { RequestField } from '../../cluster/admin/operations/definition.ts';
import { TRACE_PAGE_RECORDS_MAX } from '../../observability/limits.ts';
import { formatTable } from '../../text/table.ts';
import { escapeControlCharacters } from '../../text/untrusted-text.ts';
import type { EndRecord } from '../../trace/format.ts';
import { type ActionRunner, type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { type ApiClient, createPeerClient } from '../client/api-client.ts';
import { addServerOptions, openClient, printFailure, type ServerOptions } from '../client/server-options.ts';
import { getJsonField, getStringField } from '../client/task-responses.ts';
import type { InitOptions } from './init.ts';
import { formatProblem } from './status.ts';

const collect = (value: string, previous: readonly string[] = []): readonly string[] => [...previous, value];

/**
 * Adds `xcron cluster`, which exposes the admin operations over HTTP. A test checks that every operation is listed
 * here, except for those of `xcron target`.
 */
export function addClusterCommands(program: Command, run: ActionRunner): void {
  const cluster = program.command('cluster').description('prepare, inspect and operate a cluster');
  cluster
    .command('init')
    .description('write a folder with the settings, certificates and secrets of each machine of a cluster')
    .argument('<NAME=HOST...>', 'the name and address of each of 3, 5 or 7 voters, such as n1=10.0.0.1')
    .option('--dir <DIR>', 'where to write the folders', '.')
    .option('--from <DIR>', 'keep the CA and secrets of this operator folder, to renew certificates or change machines')
    .option('--worker <NAME=HOST>', 'a worker node, which sends callbacks and does not vote; repeatable', collect)
    .option('--add <NAME>', 'with --from, confirm that this name is a new node; repeatable', collect)
    .option(
      '--api-name <HOST>',
      "a further name in the API's certificates, such as a load balancer's; repeatable",
      collect,
    )
    .option('--plain-http', 'serve the API without TLS; NATS still uses TLS')
    .action((machines: string[], options: InitOptions) =>
      run(async ({ terminal }) => (await import('./init.ts')).initCluster(machines, options, terminal)),
    );

  const addSubcommand = (name: string, description: string): Command =>
    addServerOptions(cluster.command(name)).description(description).option('--json', "print the API's JSON");
  const actionWithInput =
    (name: string, buildInput: (argument: string, options: ClusterOptions) => Readonly<Record<string, unknown>>) =>
    async (argument: string, options: ClusterOptions) =>
      run((context) => runAdminOperation(name, buildInput(argument, options), options, context));
  const actionWithoutInput = (name: string) => async (options: ClusterOptions) =>
    run((context) => runAdminOperation(name, {}, options, context));

  for (const [name, description] of [
    ['status', 'show the state of the cluster, as seen by the node that you connect to'],
    ['members', 'list the members; only the leader knows their replication lag'],
    ['audit', 'list the operations that were requested and their outcomes, newest first'],
    ['history', 'list cluster events and their causes: leader changes, nodes, membership, operations'],
  ] as const) {
    addSubcommand(name, description).action((options: ClusterOptions) =>
      run((context) => showCluster(name, options, context)),
    );
  }

  for (const { name, help, fields = {} } of OPERATION_REQUESTS) {
    const command = addSubcommand(name, help);
    const added = Object.entries(fields).map(([key, field]) => ({ key, field, read: addField(command, field) }));
    command.action(() =>
      run((context) => {
        const input = added.map(({ key, field, read }) => [key, parseField(field, read(), context)]);
        return runAdminOperation(name, Object.fromEntries(input), command.opts(), context);
      }),
    );
  }
  addSubcommand('run-task', 'run a task once now, in addition to its schedule')
    .argument('<ID>', 'task id, or key:NAME')
    .action(actionWithInput('run-task', (task_id) => ({ task_id })));

  const addNodeSubcommand = (name: string, description: string): Command =>
    addSubcommand(name, description).option('--node <NODE>', 'the node to use (default: the one that you connect to)');
  addNodeSubcommand('snapshot', 'write a snapshot of the state now, and drop the log entries that it covers').action(
    actionWithoutInput('snapshot'),
  );
  addNodeSubcommand('backup', 'download a backup of a running node, or write one into its data directory')
    .option('--output <FILE>', 'download the backup to this new file, or with - to standard output')
    .action((options: ClusterOptions & { readonly output?: string }) =>
      run(async (context) => {
        const { output } = options;
        if (output === undefined) return runAdminOperation('backup', {}, options, context);
        const client = await openClientForNode(options, context);
        if (typeof client === 'number') return client;
        return (await import('./backup-download.ts')).downloadBackup(client, { ...options, output }, context.terminal);
      }),
    );
  addNodeSubcommand('log-level', 'change the log level of a node until it restarts')
    .addArgument(
      cluster.createArgument('<LEVEL>', 'error, warn, info or debug').choices(['error', 'warn', 'info', 'debug']),
    )
    .action(actionWithInput('log-level', (level) => ({ level })));
  addNodeSubcommand('trace', 'start or stop recording the Raft inputs and outputs on a node')
    .addArgument(cluster.createArgument('<SWITCH>', 'on or off').choices(['on', 'off']))
    .action(actionWithInput('trace', (wanted) => ({ on: wanted === 'on' })));
  addNodeSubcommand('read-trace', 'print the recorded trace, one JSON line for each step').action(
    (options: ClusterOptions) => run((context) => showTrace(options, context)),
  );
  addSubcommand('restore', 'explain how to restore a backup, which is never done over a running cluster').action(
    actionWithoutInput('restore'),
  );
}

export interface ClusterOptions extends ServerOptions {
  readonly json?: true;
  /** The node that the operation applies to. */
  readonly node?: string;
}

/** Adds the argument or the option of a field. Returns a function that reads its value after parsing. */
function addField(command: Command, field: RequestField): () => unknown {
  const { usage, help, schema, isRequired = false } = field;
  if (!usage.startsWith('--')) {
    const position = command.registeredArguments.length;
    command.argument(usage, help);
    return () => command.args[position];
  }
  const option = new Option(usage, help).makeOptionMandatory(isRequired);
  command.addOption(schema.enum === undefined ? option : option.choices(schema.enum));
  return () => command.getOptionValue(option.attributeName());
}

/** Text that is not the expected number stays text, so that the node rejects it. */
function parseField(
  { schema, nullWord, variable }: RequestField,
  value: unknown,
  { environment }: CommandContext,
): unknown {
  if (value === undefined && variable !== undefined) return environment[variable] || undefined;
  if (typeof value !== 'string') return value;
  if (value === nullWord) return null;
  const isNumber = value.trim() !== '' && Number.isFinite(Number(value));
  return isNumber && schema.type.includes('integer') ? Number(value) : value;
}

/**
 * Restore instructions for when no node responds. Often no node is left, so the usual advice to start one would not
 * help.
 */
const OFFLINE_RESTORE_HELP =
  'no node is reachable. To restore a backup, make sure that no node of the old cluster is running, run ' +
  "'xcron store restore FILE --data-dir NEW' for one of them, start it, and start the others with empty data directories and --join";

/** Requests one admin operation and prints its result. */
export async function runAdminOperation(
  operation: string,
  input: Readonly<Record<string, unknown>>,
  options: ClusterOptions,
  context: CommandContext,
): Promise<ExitCode> {
  const { terminal } = context;
  const client = await openClientForNode(options, context);
  if (typeof client === 'number') return client;
  const body = JSON.stringify({ ...input, ...(options.node === undefined ? {} : { node_id: options.node }) });
  const response = await client.send({ method: 'POST', path: `/v1/cluster/${operation}`, body });
  if (!response.ok) {
    const isRestoreWithoutNode = operation === 'restore' && response.exit !== EXIT_CODES.refused;
    return printFailure(terminal, isRestoreWithoutNode ? { ...response, message: OFFLINE_RESTORE_HELP } : response);
  }
  if (options.json === true) terminal.out(response.text.trimEnd());
  else terminal.out(formatOperationResult(operation, response.json));
  const warning = getStringField(response.json, 'warning');
  if (warning !== '') terminal.err(`xcron: ${escapeControlCharacters(warning)}`);
  return EXIT_CODES.done;
}

function formatOperationResult(operation: string, json: unknown): string {
  if (getJsonField(json, 'changed') === false) return `${operation}: nothing to change`;
  const results = Object.entries((json ?? {}) as Readonly<Record<string, unknown>>)
    .filter(([name]) => name !== 'changed' && name !== 'warning')
    .map(
      ([name, value]) =>
        `${name}=${escapeControlCharacters(typeof value === 'string' ? value : JSON.stringify(value))}`,
    );
  return [`${operation}: done`, ...results].join('  ');
}

/**
 * Returns a client for the configured server, or for the node that `--node` selects, at the URL that the node
 * advertises. On failure, prints the error and returns an exit code.
 */
async function openClientForNode(options: ClusterOptions, context: CommandContext): Promise<ApiClient | ExitCode> {
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  if (options.node === undefined) return client;
  const { terminal } = context;
  const status = await client.send({ method: 'GET', path: '/v1/cluster' });
  if (!status.ok) return printFailure(terminal, status);
  if (getStringField(status.json, 'node_id') === options.node) return client;
  const members = getJsonField(status.json, 'members');
  const wanted = (Array.isArray(members) ? members : []).find(
    (item) => getStringField(item, 'node_id') === options.node,
  );
  const url = getStringField(wanted, 'http_url');
  const peerClient = createPeerClient(client, url);
  if (peerClient !== null) return peerClient;
  const downgradeReason = `is at ${escapeControlCharacters(url)}, and a request made through https is not forwarded unencrypted`;
  const reason =
    wanted === undefined ? 'is not a member' : url === '' ? 'does not report its HTTP address' : downgradeReason;
  terminal.err(
    `xcron: ${escapeControlCharacters(options.node)} ${reason}: connect to that node directly with --server URL`,
  );
  return EXIT_CODES.refused;
}

const PATHS = {
  status: '/v1/cluster',
  members: '/v1/cluster/members',
  audit: '/v1/cluster/audit',
  history: '/v1/cluster/history',
} as const;

async function showCluster(
  view: keyof typeof PATHS,
  options: ClusterOptions,
  context: CommandContext,
): Promise<ExitCode> {
  const { terminal } = context;
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  const response = await client.send({ method: 'GET', path: PATHS[view] });
  if (!response.ok) return printFailure(terminal, response);
  if (options.json === true) terminal.out(response.text.trimEnd());
  else for (const line of formatView(view, response.json, terminal.width)) terminal.out(line);
  return EXIT_CODES.done;
}

function formatView(view: keyof typeof PATHS, json: unknown, width?: number): readonly string[] {
  switch (view) {
    case 'status':
      return [
        ...formatStatusSummary(json),
        ...toArray(getJsonField(json, 'problems')).map(formatProblem),
        ...formatRetention(getJsonField(json, 'retention')),
        '',
        ...formatMemberTable(getJsonField(json, 'members'), width),
        ...formatLimitTable(getJsonField(json, 'limits'), width),
        ...formatJobPauseTable(getJsonField(json, 'paused_jobs'), width),
      ];
    case 'members':
      return formatMemberTable(getJsonField(json, 'items'), width);
    case 'audit':
      return formatAuditTable(getJsonField(json, 'items'), width);
    case 'history':
      return formatHistoryTable(getJsonField(json, 'items'), width);
  }
}

function formatStatusSummary(json: unknown): readonly string[] {
  const formatField = (name: string): string => escapeControlCharacters(getStringField(json, name)) || '-';
  const reason = getStringField(json, 'reason');
  return [
    `cluster ${formatField('cluster_id')}, seen by ${formatField('node_id')}: ${formatField('role')} in term ${formatField('term')}, leader ${formatField('leader_id')}`,
    `committed to entry ${formatField('commit_index')}, applied to entry ${formatField('applied_index')}; scheduling ${formatField('scheduling')}`,
    getJsonField(json, 'ready') === true
      ? 'ready'
      : `not ready: ${reason === '' ? formatField('state') : escapeControlCharacters(reason)}`,
    ...toArray(getJsonField(json, 'warnings')).map((text) => `warning: ${escapeControlCharacters(String(text))}`),
  ];
}

/** Older nodes do not report their retention settings. */
function formatRetention(json: unknown): readonly string[] {
  if (json == null) return [];
  const age = getJsonField(json, 'age') === null ? '' : ` for up to ${formatCell(json, 'age')}`;
  const jobs =
    getJsonField(json, 'finished_jobs') == null ? '' : `, finished jobs ${formatCell(json, 'finished_jobs')}`;
  return [
    `retention: ${formatCell(json, 'runs')} runs per task${age}, dead letters ${formatCell(json, 'dead_letters')}, finished tasks ${formatCell(json, 'finished_tasks')}${jobs}`,
  ];
}

const toArray = (items: unknown): readonly unknown[] => (Array.isArray(items) ? items : []);
const formatCell = (json: unknown, name: string): string => escapeControlCharacters(getStringField(json, name)) || '-';

function formatMemberTable(items: unknown, width?: number): readonly string[] {
  const rows = toArray(items).map((item) => [
    formatCell(item, 'node_id'),
    formatCell(item, 'kind'),
    formatCell(item, 'role'),
    getJsonField(item, 'alive') === true ? 'yes' : 'no',
    getJsonField(item, 'drained') === true ? 'yes' : 'no',
    formatCell(item, 'match_index'),
    formatCell(item, 'lag_ms'),
    formatCell(item, 'http_url'),
    formatCell(item, 'instance'),
  ]);
  return formatTable(['NODE', 'KIND', 'ROLE', 'ALIVE', 'DRAINED', 'MATCH', 'LAG_MS', 'HTTP', 'INSTANCE'], rows, width, [
    'INSTANCE',
    'MATCH',
  ]);
}

/** Formats the table of named limits. Returns no lines if there are no limits. */
function formatLimitTable(limits: unknown, width?: number): readonly string[] {
  const rows = Object.entries(limits ?? {}).map(([name, limit]) => [
    escapeControlCharacters(name),
    formatCell(limit, 'concurrency'),
    formatCell(limit, 'rate'),
  ]);
  return rows.length === 0 ? [] : ['', ...formatTable(['LIMIT', 'CONCURRENCY', 'RATE'], rows, width)];
}

function formatJobPauseTable(pauses: unknown, width?: number): readonly string[] {
  const rows = toArray(pauses).map((pause) => [
    getJsonField(pause, 'job') === null ? '(all)' : formatCell(pause, 'job'),
    formatCell(pause, 'app'),
    formatCell(pause, 'namespace'),
  ]);
  return rows.length === 0 ? [] : ['', ...formatTable(['PAUSED JOB', 'APP', 'NAMESPACE'], rows, width)];
}

function formatAuditTable(items: unknown, width?: number): readonly string[] {
  const rows = toArray(items).map((item) => [
    formatCell(item, 'at'),
    formatCell(item, 'by'),
    formatCell(item, 'operation'),
    formatAuditOutcome(item),
    escapeControlCharacters(JSON.stringify(getJsonField(item, 'details') ?? {})),
  ]);
  return formatTable(['AT', 'BY', 'OPERATION', 'OUTCOME', 'DETAILS'], rows, width);
}

function formatHistoryTable(items: unknown, width?: number): readonly string[] {
  const rows = toArray(items).map((item) => {
    const repetitions =
      Number(getJsonField(item, 'times')) > 1
        ? `${formatCell(item, 'times')} times since ${formatCell(item, 'first_at')}`
        : '';
    return [
      formatCell(item, 'at'),
      formatCell(item, 'what'),
      [escapeControlCharacters(getStringField(item, 'why')), repetitions].filter(Boolean).join('; '),
    ];
  });
  return formatTable(['AT', 'EVENT', 'CAUSE OR OUTCOME'], rows, width);
}

function formatAuditOutcome(record: unknown): string {
  const outcome = getStringField(record, 'outcome');
  const reason = getStringField(record, 'reason');
  if (outcome === '') return 'unknown';
  return escapeControlCharacters(reason === '' ? outcome : `${outcome}: ${reason}`);
}

/** Prints the entire recorded trace, page by page, in the format of the simulator's `--trace` output. */
async function showTrace(options: ClusterOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  const client = await openClientForNode(options, context);
  if (typeof client === 'number') return client;
  let after = 0;
  let lines = 0;
  for (let until = 1; after < until; ) {
    const response = await client.send({
      method: 'GET',
      path: `/v1/cluster/read-trace?after=${after}&limit=${TRACE_PAGE_RECORDS_MAX}`,
    });
    if (!response.ok) return printFailure(terminal, response);
    const items = toArray(getJsonField(response.json, 'items'));
    const dropped = getJsonField(response.json, 'dropped');
    if (after === 0) {
      if (items.length === 0 && getJsonField(response.json, 'on') !== true)
        terminal.err('no trace is recorded: "xcron cluster trace on" starts one');
      terminal.out(JSON.stringify(getJsonField(response.json, 'header')));
      // Records that are added while this command runs are omitted. Otherwise the trace would never end, because
      // reading it adds records.
      until = Number(getJsonField(response.json, 'newest'));
    } else if (dropped !== 0) terminal.err(`xcron: ${String(dropped)} lines were dropped before they could be read`);
    for (const line of items) terminal.out(JSON.stringify(line));
    if (items.length === 0 || terminal.stdoutClosed.aborted) break;
    lines += items.length;
    after = Number(getJsonField(items.at(-1), 'line'));
  }
  terminal.out(JSON.stringify({ what: 'end', lines } satisfies EndRecord));
  return EXIT_CODES.done;
}
