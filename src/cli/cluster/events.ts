import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import type { Command } from 'commander';
import { toQueryString } from '../../lib/text/query-string.ts';
import { createServerSentEventReader, type ServerSentEvent } from '../../lib/text/server-sent-events.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { type ActionRunner, type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { type ApiClient, type ApiFailure, createPeerClient } from '../client/api-client.ts';
import { resolveTask } from '../client/resolve-task.ts';
import {
  addTaskServerOptions,
  type OutputOptions,
  openClient,
  printFailure,
  printUsageError,
} from '../client/server-options.ts';
import { waitForStopOrClosedPipe } from '../process-exit.ts';

export function addEventsCommand(program: Command, run: ActionRunner): void {
  addTaskServerOptions(program.command('events'))
    .description('print events, one per line, until Ctrl-C; fails over to another node if this one stops')
    .option('--kind <KINDS>', 'only these kinds, separated by commas; docs/events.md lists them')
    .option('--task <ID>', 'only events of this task')
    .option('--after <ID>', 'continue after the event with this id')
    .option('--oldest', 'start with the oldest event that is still in the log')
    .option('--json', "print the API's JSON, one object per line")
    .action((options: EventsOptions) => run((context) => printEvents(options, context)));
}

interface EventsOptions extends OutputOptions {
  readonly kind?: string;
  readonly task?: string;
  readonly after?: string;
  readonly oldest?: true;
}

async function printEvents(options: EventsOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  if (options.after !== undefined && options.oldest === true)
    return printUsageError(terminal, '--after and --oldest both set the start position; pass only one of them');
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  const resolved = options.task === undefined ? undefined : await resolveTask(client, options.task, 'read');
  if (resolved?.ok === false) return printFailure(terminal, resolved.error);
  const stopping = new AbortController();
  void waitForStopOrClosedPipe(terminal).then(() => stopping.abort());
  const failure = await tailEvents({
    servers: new FailoverServerList(client),
    query: { kind: options.kind, task_id: resolved?.value },
    after: options.oldest === true ? 'oldest' : (options.after ?? null),
    signal: stopping.signal,
    onEvent({ event, data }) {
      if (event === 'gap') terminal.err('xcron: some events are missing, because they are no longer in the log');
      if (options.json === true) terminal.out(data);
      else if (event !== 'gap') terminal.out(formatEventLine(data));
    },
    onConnectionMessage: (text) => terminal.err(`xcron: ${escapeControlCharacters(text)}`),
  });
  return failure === null ? EXIT_CODES.done : printFailure(terminal, failure);
}

/** Fields that have their own column, or that are of no use to a human reader. */
const OMITTED_DETAIL_FIELDS = new Set(['id', 'kind', 'at', 'by', 'task_id', 'execution_id', 'instance']);
/** The width of the kind column, which fits all kinds except the longest. */
const KIND_CHARS = 18;
const ID_CHARS = 18;
/** The placeholder for Raft events, which have no timestamp. */
const NO_TIME = '-'.padEnd(24);

/** The event stream is text, so its events have no response schema. */
interface EventColumns {
  readonly at?: string | null;
  readonly kind?: string;
  readonly task_id?: string | null;
}

/** Formats an event as one human-readable line: time, kind, task and the remaining fields. */
function formatEventLine(data: string): string {
  const event: EventColumns = JSON.parse(data);
  const details = Object.entries(event)
    .filter(([name, value]) => !OMITTED_DETAIL_FIELDS.has(name) && !isEmpty(value))
    .map(([name, value]) => `${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`);
  const kind = (event.kind ?? '').padEnd(KIND_CHARS);
  const taskId = (event.task_id || '-').padEnd(ID_CHARS);
  return escapeControlCharacters([event.at || NO_TIME, kind, taskId, ...details].join('  ')).trimEnd();
}

const isEmpty = (value: unknown): boolean => value === null || (Array.isArray(value) && value.length === 0);

/**
 * Options for tailing the events of a cluster. If a node stops or the connection breaks, the stream resumes at the next
 * node after the last event id.
 */
interface TailOptions {
  readonly servers: FailoverServerList;
  readonly query: Readonly<Record<string, string | undefined>>;
  /** Where to start: after an event id, at `oldest`, or with new events if null. */
  readonly after: string | null;
  readonly signal: AbortSignal;
  readonly onEvent: (onEvent: ServerSentEvent) => void;
  /** Receives messages about the connection, such as a failover to another node. */
  readonly onConnectionMessage: (text: string) => void;
}

/** The delay after all nodes have been tried and none has responded. */
const RECONNECT_DELAY_MS = 1_000;
/**
 * How often to request the member URLs from a node. A node that has just started may not know them yet, and some nodes
 * never report one. Once all URLs are known, infrequent polling is enough to discover new members.
 */
const DISCOVERY_RETRY_MS = 500;
const DISCOVERY_INTERVAL_MS = 30_000;

/**
 * Streams events, with failover between nodes. Resolves to null when aborted, or to the failure that prevents
 * streaming.
 */
async function tailEvents(options: TailOptions): Promise<ApiFailure | null> {
  const { servers, signal, onConnectionMessage } = options;
  let lastId = options.after;
  let hasConnected = false;
  let consecutiveFailures = 0;
  while (!signal.aborted) {
    const client = servers.current;
    const path = `/v1/events${toQueryString({ ...options.query, after: lastId ?? undefined })}`;
    const opened = await client.open(path, signal);
    if (signal.aborted) return null;
    if (opened.ok) {
      if (hasConnected) onConnectionMessage(`resuming at ${client.server}`);
      hasConnected = true;
      consecutiveFailures = 0;
      const disconnected = new AbortController();
      void servers.runDiscovery(client, disconnected.signal);
      lastId = await readStream(opened.body, lastId, options);
      disconnected.abort();
      if (!signal.aborted) onConnectionMessage(`the connection to ${client.server} ended`);
    } else {
      if (opened.exit !== EXIT_CODES.unavailable) return opened;
      consecutiveFailures += 1;
      if (consecutiveFailures >= servers.count) {
        if (!hasConnected) return opened;
        await delay(RECONNECT_DELAY_MS, undefined, { signal }).catch(() => {});
      }
    }
    servers.next();
  }
  return null;
}

/**
 * Backpressure threshold: if standard output is consumed slowly, the command stops reading events, so that its memory
 * stays bounded.
 */
const STDOUT_BUFFER_BYTES_MAX = 1_048_576;

/** Reads until the stream ends or breaks. Resolves to the event id after which to resume. */
async function readStream(
  body: AsyncIterable<Uint8Array>,
  after: string | null,
  { onEvent, signal }: TailOptions,
): Promise<string | null> {
  const reader = createServerSentEventReader();
  const decoder = new TextDecoder();
  try {
    for await (const chunk of body) {
      for (const received of reader.push(decoder.decode(chunk, { stream: true })))
        if (received.event !== 'end') onEvent(received);
      if (process.stdout.writableLength > STDOUT_BUFFER_BYTES_MAX) await once(process.stdout, 'drain', { signal });
    }
  } catch {
    // The connection broke, or a heartbeat timed out. The caller resumes after the last complete event.
  }
  return reader.lastId === '' ? after : reader.lastId;
}

/** A round-robin list of servers: the node that the user specified, plus the cluster members discovered through it. */
export class FailoverServerList {
  readonly #seed: ApiClient;
  #clients: readonly ApiClient[];
  #index = 0;

  constructor(seed: ApiClient) {
    this.#seed = seed;
    this.#clients = [seed];
  }

  get current(): ApiClient {
    return this.#clients[this.#index] as ApiClient;
  }
  get count(): number {
    return this.#clients.length;
  }
  next(): void {
    this.#index = (this.#index + 1) % this.#clients.length;
  }

  async runDiscovery(client: ApiClient, disconnected: AbortSignal): Promise<void> {
    for (
      let delayMs = DISCOVERY_RETRY_MS;
      !disconnected.aborted;
      delayMs = Math.min(delayMs * 2, DISCOVERY_INTERVAL_MS)
    ) {
      const isComplete = await this.#discover(client);
      await delay(isComplete ? DISCOVERY_INTERVAL_MS : delayMs, undefined, { signal: disconnected, ref: false }).catch(
        () => {},
      );
    }
  }

  /** Adds newly reported members to the list. Returns whether the URLs of all members are known. */
  async #discover(client: ApiClient): Promise<boolean> {
    const response = await client.send({ route: 'readCluster', method: 'GET', path: '/v1/cluster' });
    if (!response.ok) return false;
    const urls = (response.json.members ?? []).map(({ http_url }) => (http_url ?? '').replace(/\/+$/, ''));
    const newUrls = urls.filter((url) => !this.#clients.some(({ server }) => server === url));
    this.#clients = [...this.#clients, ...newUrls.flatMap((url) => createPeerClient(this.#seed, url) ?? [])];
    return urls.length > 0 && urls.every((url) => url !== '');
  }
}
