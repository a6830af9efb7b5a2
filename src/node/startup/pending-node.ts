import type { Clock } from '../../lib/base/clock.ts';
import { refused } from '../../lib/base/result.ts';
import type { DataDirectory } from '../../store/data-directory.ts';
import type { SchedulePlanner } from '../../tasks/occurrences/due-times.ts';
import type { Transport } from '../../transport/transport.ts';
import type { SchedulerNode } from '../api.ts';
import { type ClusterStatus, createInitialStatus } from '../cluster/status.ts';
import type { NodeEvents } from '../dependencies.ts';
import type { NodeHealth } from '../health.ts';
import { type EventFeed, UNAVAILABLE_FEED } from '../observability/events/event-feed.ts';
import { createEmptyMetrics, type NodeMetrics } from '../observability/metrics.ts';
import type { Tracer } from '../observability/tracer.ts';
import { schedulePlanner } from '../scheduler/schedule-planner.ts';
import { UNAVAILABLE_RETRY_AFTER_MS } from '../service/limits.ts';
import { createStartingReader, type Reader } from '../service/reads/dispatcher.ts';
import { STARTING_READ } from '../service/reads/views.ts';
import { type TokenVerifier, UNAVAILABLE_TOKEN_VERIFIER } from '../service/token-authenticator.ts';

interface PendingNodeOptions {
  /** Resolves to the real node, or to null if the node was stopped first. */
  readonly startedNode: Promise<SchedulerNode | null>;
  cancel(): void;
  /** Describes what the node is waiting for. */
  describeWait(): string;
  missingPeers?(): readonly string[];
  readonly peerWarnings?: (() => readonly string[]) | undefined;
  readonly directory: DataDirectory;
  readonly transport: Transport;
  /** A placeholder tracer, which stays empty. */
  readonly tracer: Tracer;
  readonly clock: Clock;
  readonly events: NodeEvents;
  /** Closes the resources if the real node never took them over. */
  close(): Promise<void>;
}

/**
 * A proxy for a node that cannot start until it has discovered its cluster or fetched a replacement for its corrupt
 * state. Until then, it refuses all requests and reports what it is waiting for. Afterwards it delegates to the real
 * node.
 */
export class PendingNode implements SchedulerNode {
  readonly #options: PendingNodeOptions;
  readonly #started: Promise<void>;
  readonly #reader: Reader;
  #node: SchedulerNode | null = null;
  #ended: { readonly state: 'storageFailed' | 'draining' | 'stopped'; readonly reason: string } | null = null;
  #stopping: Promise<void> | null = null;

  constructor(options: PendingNodeOptions) {
    this.#options = options;
    this.#reader = createStartingReader(options.clock);
    this.#started = options.startedNode.then(
      (node) => {
        this.#node = node;
      },
      (error: unknown) => this.#fail(error instanceof Error ? error : new Error(String(error))),
    );
  }

  submit: SchedulerNode['submit'] = (command, context) =>
    this.#node?.submit(command, context) ?? Promise.resolve(STARTING_OUTCOME);
  submitMany: SchedulerNode['submitMany'] = (commands, context) =>
    this.#node?.submitMany(commands, context) ?? Promise.resolve(commands.map(() => STARTING_OUTCOME));
  poll: SchedulerNode['poll'] = (...args) => this.#node?.poll(...args) ?? Promise.resolve(STARTING_OUTCOME);
  recordProgress: SchedulerNode['recordProgress'] = async (...args) => this.#node?.recordProgress(...args);
  report: SchedulerNode['report'] = (...args) => this.#node?.report(...args) ?? Promise.resolve(STARTING_OUTCOME);
  dryRun: SchedulerNode['dryRun'] = (...args) => this.#node?.dryRun(...args) ?? Promise.resolve(STARTING_READ);
  watchTask: SchedulerNode['watchTask'] = (...args) => this.#node?.watchTask(...args) ?? (() => {});
  read: SchedulerNode['read'] = (...args) => (this.#node ?? this.#reader).read(...args);
  view: SchedulerNode['view'] = (...args) => (this.#node ?? this.#reader).view(...args);
  operate: SchedulerNode['operate'] = (...args) => this.#node?.operate(...args) ?? Promise.resolve(STARTING_OUTCOME);
  recordResponse: SchedulerNode['recordResponse'] = (...args) =>
    this.#node?.recordResponse(...args) ?? Promise.resolve(STARTING_OUTCOME);
  operateLocally: SchedulerNode['operateLocally'] = async (operation, context, requestId, work) =>
    this.#node?.operateLocally(operation, context, requestId, work) ?? {
      audited: false,
      result: (await work()).result,
    };
  retryTarget: SchedulerNode['retryTarget'] = (url) => this.#node?.retryTarget(url) ?? Promise.resolve(STARTING_READ);
  compactLog: SchedulerNode['compactLog'] = () => this.#node?.compactLog() ?? Promise.resolve(NOT_STARTED_MESSAGE);
  measureDisk: SchedulerNode['measureDisk'] = async () => this.#node?.measureDisk() ?? null;
  stageBackup: SchedulerNode['stageBackup'] = () =>
    this.#node?.stageBackup() ?? Promise.resolve(refused(NOT_STARTED_MESSAGE));
  backUp: SchedulerNode['backUp'] = () => this.#node?.backUp() ?? Promise.resolve(refused(NOT_STARTED_MESSAGE));
  waitUntilIdle: SchedulerNode['waitUntilIdle'] = (untilMs) =>
    this.#node?.waitUntilIdle(untilMs) ?? Promise.resolve(null);
  missingPeers = (): readonly string[] => this.#node?.missingPeers() ?? this.#options.missingPeers?.() ?? [];
  status = (): ClusterStatus => this.#node?.status() ?? createInitialStatus(this.#options.directory.identity);
  metrics = (): NodeMetrics => this.#node?.metrics() ?? createEmptyMetrics(this.#options.transport.counts());

  get planner(): SchedulePlanner {
    return this.#node?.planner ?? schedulePlanner;
  }
  get tokens(): TokenVerifier {
    return this.#node?.tokens ?? UNAVAILABLE_TOKEN_VERIFIER;
  }
  get feed(): EventFeed {
    return this.#node?.feed ?? UNAVAILABLE_FEED;
  }

  get tracer(): Tracer {
    return this.#node?.tracer ?? this.#options.tracer;
  }

  health(): NodeHealth {
    if (this.#node !== null) return this.#node.health();
    if (this.#ended !== null) return { ...this.#ended, ready: false };
    const warnings = this.#options.peerWarnings?.() ?? [];
    const reason = this.#options.describeWait();
    return { state: 'booting', ready: false, reason, ...(warnings.length === 0 ? {} : { warnings }) };
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  #fail(failure: Error): void {
    this.#ended = { state: 'storageFailed', reason: `the node failed to start: ${failure.message}` };
    this.#options.events.failed('storage', failure);
  }

  async #stop(): Promise<void> {
    this.#options.cancel();
    await this.#started;
    if (this.#node !== null) return this.#node.stop();
    this.#ended ??= { state: 'draining', reason: 'stopping' };
    await this.#options.close();
    if (this.#ended.state === 'draining') this.#ended = { state: 'stopped', reason: 'stopped' };
    this.#options.events.healthChanged(this.health());
  }
}

const NOT_STARTED_MESSAGE = 'this node has not started yet';

const STARTING_OUTCOME = {
  outcome: 'unavailable',
  reason: 'starting',
  retryAfterMs: UNAVAILABLE_RETRY_AFTER_MS,
} as const;
