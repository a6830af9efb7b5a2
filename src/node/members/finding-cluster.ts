import type { Clock, Timer } from '../../clock.ts';
import {
  createDiscoveryRequest,
  decideBootstrap,
  type JoinIntent,
  onDiscoveryMessage,
  parseDiscoveryMessage,
  startBootstrap,
} from '../../raft/forming.ts';
import type { ClusterId, Configuration, InstanceId, NodeId } from '../../raft/types.ts';
import { refused } from '../../result.ts';
import type { SchedulePlanner } from '../../tasks/due-times.ts';
import { maxPayloadWarning } from '../../transport/counts.ts';
import type { Transport } from '../../transport/transport.ts';
import type { ClusterStatus, NodeHealth, NodeMetrics, Overview, ReadOutcome, SchedulerNode } from '../api.ts';
import { type EventFeed, NO_FEED } from '../events/event-feed.ts';
import { HAIL_EVERY_MS, RETRY_AFTER_MS } from '../limits.ts';
import type { Tracing } from '../log/tracing.ts';
import { NO_TOKENS, type TokenChecks } from '../token-checks.ts';
import type { StatisticsSeen, StatisticsWindow } from '../watching/statistics.ts';

/**
 * Finds the cluster of a node with an empty data directory. The node founds one together with the nodes on its list, or
 * finds one that exists.
 */
interface FindingOptions {
  readonly self: { readonly nodeId: NodeId; readonly instance: InstanceId };
  /** The value of `--peers`. Only a node with an empty data directory reads it. */
  readonly peers: readonly NodeId[];
  readonly wants: JoinIntent;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly digest: (text: string) => string;
  /** Called whenever it changes for whom the node waits. */
  readonly waiting: (nodeIds: readonly NodeId[]) => void;
}

export interface FoundCluster {
  readonly clusterId: ClusterId;
  /** The first entry of the log. Null if the log begins empty and everything comes from the others. */
  readonly configuration: Configuration | null;
}

export interface Finding {
  /** Null if it was stopped. */
  readonly found: Promise<FoundCluster | null>;
  stop(): void;
}

export function findCluster(options: FindingOptions): Finding {
  const { self, peers, wants, transport, clock, digest, waiting } = options;
  const forming = startBootstrap(self, peers, wants);
  const { promise, resolve } = Promise.withResolvers<FoundCluster | null>();
  let timer: Timer | null = null;
  let awaited = '';
  let ended = false;

  function end(found: FoundCluster | null): void {
    ended = true;
    timer?.cancel();
    resolve(found);
  }

  function look(): void {
    const outcome = decideBootstrap(forming, digest);
    if (outcome.kind === 'found') {
      // The node's health says that messages are too small for a cluster. This is looked at again when the NATS server
      // was restarted.
      if (maxPayloadWarning(transport.counts()) !== null) return;
      // The others may not have heard yet that this node agrees. Without this, they would wait for a node that does not
      // call any more.
      transport.broadcast(createDiscoveryRequest(forming));
      end(outcome);
    } else if (outcome.kind === 'join') end({ clusterId: outcome.clusterId, configuration: null });
    else if (outcome.for.join() !== awaited) {
      awaited = outcome.for.join();
      waiting(outcome.for);
    }
  }

  function call(): void {
    transport.broadcast(createDiscoveryRequest(forming));
    timer = clock.setTimer(HAIL_EVERY_MS, call);
  }

  transport.listen({
    received() {},
    unreachable() {},
    absent() {},
    onDiscovery(said) {
      const hail = parseDiscoveryMessage(said);
      if (hail === null || ended) return;
      onDiscoveryMessage(forming, hail);
      look();
    },
  });
  call();
  look();
  return { found: promise, stop: () => end(null) };
}

interface FindingNodeOptions {
  /** Null if it was stopped before. */
  readonly becomes: Promise<SchedulerNode | null>;
  stopFinding(): void;
  /** Returns for whom it waits, in words. */
  waitsFor(): string;
  /** Returns the metrics of a node that has done nothing yet. */
  metrics(): NodeMetrics;
  status(): ClusterStatus;
  statistics(window: StatisticsWindow): StatisticsSeen;
  /** There is nothing to see in it before the node has begun. */
  readonly tracing: Tracing;
  readonly planner: SchedulePlanner;
  failed(error: Error): void;
  /** Closes what the real node did not take over. */
  close(): Promise<void>;
}

/**
 * A node that needs something from others before it can begin: its cluster, or a state in place of its own damaged one.
 * Until then it accepts nothing and says for whom it waits. Afterwards it passes everything on to the real node.
 */
export class FindingNode implements SchedulerNode {
  readonly #options: FindingNodeOptions;
  readonly #begun: Promise<void>;
  #node: SchedulerNode | null = null;
  #ended: { readonly state: 'storageFailed' | 'draining' | 'stopped'; readonly reason: string } | null = null;
  #stopping: Promise<void> | null = null;

  constructor(options: FindingNodeOptions) {
    this.#options = options;
    this.#begun = options.becomes.then(
      (node) => {
        this.#node = node;
      },
      (error: unknown) => this.#fail(error instanceof Error ? error : new Error(String(error))),
    );
  }

  submit: SchedulerNode['submit'] = (command, asked) => this.#node?.submit(command, asked) ?? Promise.resolve(NOT_YET);
  submitMany: SchedulerNode['submitMany'] = (commands, asked) =>
    this.#node?.submitMany(commands, asked) ?? Promise.resolve(commands.map(() => NOT_YET));
  report: SchedulerNode['report'] = (...about) => this.#node?.report(...about) ?? Promise.resolve(NOT_YET);
  rehearse: SchedulerNode['rehearse'] = (...about) => this.#node?.rehearse(...about) ?? notReadable();
  readTask: SchedulerNode['readTask'] = (...about) => this.#node?.readTask(...about) ?? notReadable();
  listTasks: SchedulerNode['listTasks'] = (...about) => this.#node?.listTasks(...about) ?? notReadable();
  listExecutions: SchedulerNode['listExecutions'] = (...about) => this.#node?.listExecutions(...about) ?? notReadable();
  seenExecutions: SchedulerNode['seenExecutions'] = (...about) => this.#node?.seenExecutions(...about) ?? notReadable();
  listDeadLetters: SchedulerNode['listDeadLetters'] = (...about) =>
    this.#node?.listDeadLetters(...about) ?? notReadable();
  listMissed: SchedulerNode['listMissed'] = (...about) => this.#node?.listMissed(...about) ?? notReadable();
  readExecution: SchedulerNode['readExecution'] = (...about) => this.#node?.readExecution(...about) ?? notReadable();
  seenTasks: SchedulerNode['seenTasks'] = (...about) => this.#node?.seenTasks(...about) ?? notReadable();
  operate: SchedulerNode['operate'] = (operation, asked, requestId) =>
    this.#node?.operate(operation, asked, requestId) ?? Promise.resolve(NOT_YET);
  operateHere: SchedulerNode['operateHere'] = async (operation, asked, requestId, work) =>
    this.#node?.operateHere(operation, asked, requestId, work) ?? { audited: false, result: (await work()).result };
  targets: SchedulerNode['targets'] = () => this.#node?.targets() ?? notReadable();
  retryTarget: SchedulerNode['retryTarget'] = (url) => this.#node?.retryTarget(url) ?? notReadable();
  healthChecks: SchedulerNode['healthChecks'] = () => this.#node?.healthChecks() ?? {};
  calendars: SchedulerNode['calendars'] = () => this.#node?.calendars() ?? { days: {}, changing: [] };
  history: SchedulerNode['history'] = () => this.#node?.history() ?? [];
  operations: SchedulerNode['operations'] = () => this.#node?.operations() ?? [];
  compactLog: SchedulerNode['compactLog'] = () => this.#node?.compactLog() ?? Promise.resolve(NOT_BEGUN);
  backUp: SchedulerNode['backUp'] = () => this.#node?.backUp() ?? Promise.resolve(refused(NOT_BEGUN));
  traceOf: SchedulerNode['traceOf'] = (...about) => this.#node?.traceOf(...about) ?? Promise.resolve(null);
  settle: SchedulerNode['settle'] = (untilMs) => this.#node?.settle(untilMs) ?? Promise.resolve(null);
  status = (): ClusterStatus => this.#node?.status() ?? this.#options.status();
  metrics = (): NodeMetrics => this.#node?.metrics() ?? this.#options.metrics();
  queueMetrics: SchedulerNode['queueMetrics'] = () => this.#node?.queueMetrics() ?? [];

  statistics: SchedulerNode['statistics'] = (window) =>
    this.#node?.statistics(window) ?? this.#options.statistics(window);

  get planner(): SchedulePlanner {
    return this.#node?.planner ?? this.#options.planner;
  }
  get tokens(): TokenChecks {
    return this.#node?.tokens ?? NO_TOKENS;
  }
  get feed(): EventFeed {
    return this.#node?.feed ?? NO_FEED;
  }

  get overview(): Overview {
    return this.#node?.overview ?? NO_OVERVIEW;
  }

  get tracing(): Tracing {
    return this.#node?.tracing ?? this.#options.tracing;
  }

  health(): NodeHealth {
    if (this.#node !== null) return this.#node.health();
    if (this.#ended !== null) return { ...this.#ended, ready: false };
    return { state: 'booting', ready: false, reason: this.#options.waitsFor() };
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  #fail(failure: Error): void {
    this.#ended = { state: 'storageFailed', reason: `it could not begin: ${failure.message}` };
    this.#options.failed(failure);
  }

  async #stop(): Promise<void> {
    this.#options.stopFinding();
    await this.#begun;
    if (this.#node !== null) return this.#node.stop();
    this.#ended ??= { state: 'draining', reason: 'stopping' };
    await this.#options.close();
    if (this.#ended.state === 'draining') this.#ended = { state: 'stopped', reason: 'stopped' };
  }
}

const NOT_BEGUN = 'this node has not begun yet';

const NOT_YET = { outcome: 'unavailable', reason: 'starting', retryAfterMs: RETRY_AFTER_MS } as const;

const notReadable = <T>(): Promise<ReadOutcome<T>> =>
  Promise.resolve({ ok: false, reason: 'starting', retryAfterMs: RETRY_AFTER_MS });

const NO_OVERVIEW: Overview = {
  failing: notReadable,
  soonest: notReadable,
  failures: notReadable,
  running: notReadable,
  forecast: notReadable,
};
