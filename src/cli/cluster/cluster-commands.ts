import { type Command, Option } from 'commander';
import type { RouteId } from '../../api/http/response-types.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { OPERATION_REQUESTS } from '../../node/cluster/admin/operations/catalog.ts';
import type { RequestField } from '../../node/cluster/admin/operations/definition.ts';
import { TRACE_PAGE_RECORDS_MAX } from '../../node/observability/limits.ts';
import type { EndRecord } from '../../trace/format.ts';
import { type ActionRunner, type CommandContext, EXIT_CODES, type ExitCode, printError } from '../action.ts';
import { type ApiClient, createApiClient, createPeerClient, STATE_COPY_TIMEOUT_MS } from '../client/api-client.ts';
import type { ReceivedFrom } from '../client/received.ts';
import { resolveTask } from '../client/resolve-task.ts';
import { addServerOptions, type OutputOptions, openClient, printFailure } from '../client/server-options.ts';
import { printResponse, showResponse } from '../client/show-response.ts';
import { collectValues } from '../repeated-options.ts';
import { showElapsed } from '../terminal.ts';
import { formatAudit, formatClusterStatus, formatHistory, formatMembers } from './cluster-views.ts';
import type { InitOptions } from './init.ts';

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
    .option('--worker <NAME=HOST>', 'a sender node, which sends callbacks and does not vote; repeatable', collectValues)
    .option('--add <NAME>', 'with --from, confirm that this name is a new node; repeatable', collectValues)
    .option(
      '--api-name <HOST>',
      "a further name in the API's certificates, such as a load balancer's; repeatable",
      collectValues,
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
  const show =
    <Id extends RouteId>(
      route: Id,
      path: string,
      format: (body: ReceivedFrom<Id>, width?: number) => readonly string[],
    ) =>
    (options: ClusterOptions) =>
      run((context) =>
        showResponse({ route, method: 'GET', path }, options, context, (body) => format(body, context.terminal.width)),
      );

  addSubcommand('status', 'show the state of the cluster, as seen by the node that you connect to').action(
    show('readCluster', '/v1/cluster', formatClusterStatus),
  );
  addSubcommand('members', 'list the members; only the leader knows their replication lag').action(
    show('membersCluster', '/v1/cluster/members', formatMembers),
  );
  addSubcommand('audit', 'list the operations that were requested and their outcomes, newest first').action(
    show('auditCluster', '/v1/cluster/audit', formatAudit),
  );
  addSubcommand(
    'history',
    'list cluster events and their causes: leader changes, nodes, membership, operations',
  ).action(show('historyCluster', '/v1/cluster/history', formatHistory));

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
    .argument('<ID>', 'task id, key or exact name')
    .action((task: string, options: ClusterOptions) => run((context) => runTask(task, options, context)));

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

export interface ClusterOptions extends OutputOptions {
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
  // All operations that report `changed` and `warning` share the schema of this route. Other fields are only listed.
  const request = { route: 'pauseCluster', method: 'POST', path: `/v1/cluster/${operation}`, body } as const;
  const copiesState = operation === 'backup' || operation === 'snapshot';
  const sent = client.send(copiesState ? { ...request, headersTimeoutMs: STATE_COPY_TIMEOUT_MS } : request);
  const response = await (copiesState ? showElapsed(terminal, `Waiting for the ${operation}`, sent) : sent);
  if (!response.ok) {
    const isRestoreWithoutNode = operation === 'restore' && response.exit !== EXIT_CODES.refused;
    return printFailure(terminal, isRestoreWithoutNode ? { ...response, message: OFFLINE_RESTORE_HELP } : response);
  }
  printResponse(terminal, response, options, (result) => [formatOperationResult(operation, result)]);
  const { warning } = response.json;
  if (warning) terminal.err(`xcron: ${escapeControlCharacters(warning)}`);
  return EXIT_CODES.done;
}

function formatOperationResult(operation: string, result: ReceivedFrom<'pauseCluster'>): string {
  const { changed, warning: _, ...others } = result;
  if (changed === false) return `${operation}: nothing to change`;
  const fields = Object.entries(others).map(
    ([name, value]) => `${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`,
  );
  return [`${operation}: done`, ...fields].join('  ');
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
  const status = await client.send({ route: 'readCluster', method: 'GET', path: '/v1/cluster' });
  if (!status.ok) return printFailure(terminal, status);
  // The request is meant for this node, so it must not fail over.
  if (status.json.node_id === options.node) return createApiClient({ ...client, server: client.server });
  const wanted = status.json.members?.find(({ node_id }) => node_id === options.node);
  const url = wanted?.http_url ?? '';
  const peerClient = createPeerClient(client, url);
  if (peerClient !== null) return peerClient;
  const downgradeReason = `is at ${escapeControlCharacters(url)}, and a request made through https is not forwarded unencrypted`;
  const reason =
    wanted === undefined ? 'is not a member' : url === '' ? 'does not report its HTTP address' : downgradeReason;
  const remedy = 'connect to that node directly with --server URL';
  return printError(terminal, EXIT_CODES.refused, `${escapeControlCharacters(options.node)} ${reason}: ${remedy}`);
}

/** Prints the entire recorded trace, page by page, in the format of the simulator's `--trace` output. */
async function showTrace(options: ClusterOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  const client = await openClientForNode(options, context);
  if (typeof client === 'number') return client;
  let after = 0;
  let lines = 0;
  for (let until = 1; after < until;) {
    const response = await client.send({
      route: 'readTraceCluster',
      method: 'GET',
      path: `/v1/cluster/read-trace?after=${after}&limit=${TRACE_PAGE_RECORDS_MAX}`,
    });
    if (!response.ok) return printFailure(terminal, response);
    const { items = [], on, header, newest = 0, dropped } = response.json;
    if (after === 0) {
      if (items.length === 0 && !on) terminal.err('no trace is recorded: "xcron cluster trace on" starts one');
      terminal.out(JSON.stringify(header));
      // Records that are added while this command runs are omitted. Otherwise the trace would never end, because
      // reading it adds records.
      until = newest;
    } else if (dropped !== 0) terminal.err(`xcron: ${dropped} lines were dropped before they could be read`);
    for (const line of items) terminal.out(JSON.stringify(line));
    if (items.length === 0 || terminal.stdoutClosed.aborted) break;
    lines += items.length;
    after = items.at(-1)?.line ?? until;
  }
  terminal.out(JSON.stringify({ what: 'end', lines } satisfies EndRecord));
  return EXIT_CODES.done;
}

async function runTask(task: string, options: ClusterOptions, context: CommandContext): Promise<ExitCode> {
  // The operation opens its own client, and reports any problem with the options.
  const client = openClient(options, { ...context, terminal: { ...context.terminal, err() {} } });
  const resolved = client && (await resolveTask(client, task, 'change'));
  if (resolved?.ok === false) return printFailure(context.terminal, resolved.error);
  return runAdminOperation('run-task', { task_id: resolved?.value ?? task }, options, context);
}
