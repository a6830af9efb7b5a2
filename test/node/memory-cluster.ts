import { type Clock, systemClock } from '../../src/clock.ts';
import type { CallbackOutcome, CallbackRequest } from '../../src/dispatch/callback.ts';
import type { Sender } from '../../src/dispatch/sender.ts';
import { schedulePlanner } from '../../src/node/due/schedule-planner.ts';
import { LOOK_AHEAD_MS } from '../../src/node/limits.ts';
import { type LogWriter, writeAfterSends } from '../../src/node/log/disk-work.ts';
import { Node } from '../../src/node/node.ts';
import { configurationsOf } from '../../src/node/open-stores.ts';
import {
  type ClusterId,
  type Configuration,
  type Incarnation,
  type InstanceId,
  type MemberId,
  memberId,
  type NodeId,
} from '../../src/raft/types.ts';
import { refused } from '../../src/result.ts';
import type { Projection } from '../../src/store/state/projection.ts';
import type { SchedulePlanner } from '../../src/tasks/due-times.ts';
import { ENTRY_VERSION } from '../../src/tasks/entry-version.ts';
import type { Transport } from '../../src/transport/transport.ts';
import { createMemoryLogDisk, type MemoryLogDisk, openMemoryLogStore } from '../sim/memory/memory-log-store.ts';
import { createMemoryStateDisk, type MemoryStateDisk, openMemoryProjection } from '../sim/memory/memory-projection.ts';
import {
  createMemorySnapshotDisk,
  createMemorySnapshotStore,
  type MemorySnapshotDisk,
} from '../sim/memory/memory-snapshot-store.ts';
import { createMemoryNetwork, type MemoryNetwork } from '../transport/memory-network.ts';
import { unheard } from './ignored-events.ts';

/**
 * Three nodes in this process, with disks in memory and a network that can be cut. Callbacks are recorded and not sent.
 */
export interface Sent {
  readonly nodeId: string;
  /** When the callback was sent, by the clock of this process. */
  readonly atMs: number;
  readonly request: CallbackRequest;
}

export interface ClusterNode {
  readonly nodeId: NodeId;
  readonly self: MemberId;
  readonly node: Node;
  /** The state as this node has applied it, which is more than its clients can see. */
  readonly state: Projection;
  /** The index of the last entry that its log no longer has. */
  logBegins(): number;
  isWhole(): boolean;
  /** The events of tasks in its log. */
  /** The entries with such events, as they are in the log. */
  entries(): readonly string[];
  /** Ends the node at once, like a killed process. */
  kill(): void;
}

export interface MemoryCluster {
  readonly network: MemoryNetwork;
  readonly sent: readonly Sent[];
  /** From now on, targets answer with this status. With null, they accept requests but do not answer them. */
  targetsAnswer(status: number | null | ((request: CallbackRequest) => number)): void;
  /** A node that stops now finds callbacks that do not end, until the returned function is called. */
  callbacksGoOn(): () => void;
  readonly failures: readonly Error[];
  nodes(): readonly ClusterNode[];
  leader(): ClusterNode | undefined;
  restart(nodeId: string): ClusterNode;
  /** From their next start on, disks accept writes but never confirm them. */
  disksHang(): void;
  /** Removes the last entries from the log of a stopped node. */
  loseTail(nodeId: string, entries: number): void;
  /**
   * Starts a node with an empty disk, either a new one or one that was wiped. It still has to be added to the members.
   */
  startEmpty(nodeId: string, instance: string): ClusterNode;
  /** Nodes that start from now on use this planner for due times. */
  goBy(planner: SchedulePlanner): void;
  /** From now on, every node removes what it no longer needs from its log at its next housekeeping. */
  compactFromNowOn(): void;
  stop(): Promise<void>;
}

const clusterId = 'c1' as ClusterId;

/** For tests in which a run must cost the same on every machine. */
export interface Reproducible {
  readonly random: () => number;
  /** Writes begin when the messages of the same turn have left, as with NATS. */
  readonly writesAfterSends: boolean;
  /** Delivers a message. If it is left out, that is one turn of the event loop later. */
  readonly deliver?: (run: () => void) => void;
}

/**
 * `featureLevel` is the highest level that the nodes can read. `knownLevel` is what a new leader believes that to be.
 * `tookMs` is how long a target takes to answer.
 */
export function startMemoryCluster(
  names: readonly string[],
  clock: Clock = systemClock,
  lookAheadMs = LOOK_AHEAD_MS,
  featureLevel: number = ENTRY_VERSION,
  knownLevel: number = featureLevel,
  { random, writesAfterSends, deliver, maxInFlight }: Reproducible & { readonly maxInFlight?: number } = {
    random: Math.random,
    writesAfterSends: false,
  },
  tookMs: (request: CallbackRequest) => number = () => 0,
): MemoryCluster {
  const network = createMemoryNetwork(deliver);
  const sent: Sent[] = [];
  const failures: Error[] = [];
  const members = names.map((name) => ({ nodeId: name as NodeId, instance: `i-${name}` as InstanceId }));
  const configuration: Configuration = {
    members: members.map((member) => ({ ...member, kind: 'voter' as const })),
    featureLevel: knownLevel,
  };
  const disks = new Map<
    string,
    { log: MemoryLogDisk; state: MemoryStateDisk; snapshots: MemorySnapshotDisk; starts: number }
  >();
  const running = new Map<string, ClusterNode>();

  let planner: SchedulePlanner = schedulePlanner;
  let compacting = false;
  let hanging = false;
  let answering: (request: CallbackRequest) => number | null = () => 200;
  let ended: Promise<void> = Promise.resolve();
  const instances = new Map<string, InstanceId>();

  function start(nodeId: NodeId, instance: InstanceId, founding: boolean): ClusterNode {
    // Otherwise nobody would stop the one before, and the process of the test would never end.
    const before = running.get(nodeId)?.node.health().state ?? 'stopped';
    if (before !== 'stopped') throw new Error(`${nodeId} still runs: kill it first`);
    instances.set(nodeId, instance);
    let disk = disks.get(nodeId);
    if (disk === undefined) {
      disk = {
        log: createMemoryLogDisk(),
        state: createMemoryStateDisk(),
        snapshots: createMemorySnapshotDisk(),
        starts: 0,
      };
      disks.set(nodeId, disk);
    }
    disk.starts += 1;
    const projection = openMemoryProjection({ disk: disk.state });
    const log = openMemoryLogStore(disk.log, { onLostTail: 'recover', state: projection });
    projection.attachLog(log);
    if (founding && log.lastIndex === 0) {
      log.persist({ entries: [{ index: 1, term: 0, kind: 'configuration', data: JSON.stringify(configuration) }] });
    }
    const snapshots = createMemorySnapshotStore({
      disk: disk.snapshots,
      stateDisk: disk.state,
      projection,
      log,
      name: nodeId,
    });
    const self = memberId(nodeId, instance);
    let dead = false;
    const alive: Clock = {
      ...clock,
      setTimer: (delayMs, run) =>
        clock.setTimer(delayMs, () => {
          if (!dead) run();
        }),
      nextTurn: (run) =>
        clock.nextTurn(() => {
          if (!dead) run();
        }),
    };
    const joined = network.join(self, disk.starts);
    const transport = writesAfterSends ? leavingLater(joined) : joined;
    const writeAtOnce: LogWriter = (write, durable) => {
      log.persist(write);
      durable();
    };
    const writer = writesAfterSends ? writeAfterSends(log, transport) : writeAtOnce;
    const node = new Node({
      identity: { clusterId, nodeId, instance, incarnation: disk.starts as Incarnation },
      configurations: configurationsOf(log),
      wants: 'learner',
      lookAheadMs,
      ...(maxInFlight === undefined ? {} : { maxInFlight }),
      featureLevel,
      log,
      write: hanging ? () => {} : writer,
      projection,
      snapshots,
      transport,
      sender: recordingSender(
        nodeId,
        sent,
        (request) => answering(request),
        () => ended,
        alive,
        tookMs,
      ),
      planner,
      clock: alive,
      random,
      httpUrl: null,
      events: unheard(failures),
      compact: async (bounds) => {
        if (!compacting) return null;
        await projection.flush();
        const through = bounds.compactableThrough(projection.durableIndex);
        const term = log.termAt(through);
        if (term === undefined || through <= log.base.index) return null;
        log.compact(through, bounds.configurationAt(through), 1_000);
        bounds.compacted(through, term);
        return null;
      },
      backUp: async () => refused('a disk in memory is not backed up'),
      group: 0,
      startAbove: (incarnation) => {
        disk.starts = Math.max(disk.starts, incarnation);
      },
      closed: () => {},
    });
    node.start();
    const one: ClusterNode = {
      nodeId,
      self,
      node,
      state: projection,
      logBegins: () => log.base.index,
      isWhole: () => !log.lostTail,
      entries: () =>
        log
          .read(log.base.index + 1, Number.POSITIVE_INFINITY)
          .flatMap(({ kind, data }) => (kind === 'events' ? [data] : [])),
      kill() {
        dead = true;
        void transport.close();
        running.delete(nodeId);
      },
    };
    running.set(nodeId, one);
    return one;
  }

  for (const { nodeId, instance } of members) start(nodeId, instance, true);
  return {
    network,
    sent,
    targetsAnswer(status) {
      answering = typeof status === 'function' ? status : () => status;
    },
    callbacksGoOn() {
      const { promise, resolve } = Promise.withResolvers<void>();
      ended = promise;
      return resolve;
    },
    failures,
    nodes: () => [...running.values()],
    leader: () => [...running.values()].find(({ node }) => node.status().role === 'leader' && node.health().ready),
    restart(nodeId) {
      return start(nodeId as NodeId, instances.get(nodeId) as InstanceId, false);
    },
    disksHang() {
      hanging = true;
    },
    loseTail(nodeId, entries) {
      disks.get(nodeId)?.log.loseTail(entries);
    },
    startEmpty(nodeId, instance) {
      disks.delete(nodeId);
      return start(nodeId as NodeId, instance as InstanceId, false);
    },
    goBy(given) {
      planner = given;
    },
    compactFromNowOn() {
      compacting = true;
    },
    async stop() {
      await Promise.all([...running.values()].map(({ node }) => node.stop()));
    },
  };
}

/** Messages leave with the next turn of the event loop. */
function leavingLater(transport: Transport): Transport {
  let leaving: Promise<void> | null = null;
  return {
    ...transport,
    send(to, batch) {
      transport.send(to, batch);
      leaving ??= new Promise((left) =>
        setImmediate(() => {
          leaving = null;
          left();
        }),
      );
    },
    whenWritten: () => leaving,
  };
}

function recordingSender(
  nodeId: string,
  sent: Sent[],
  answering: (request: CallbackRequest) => number | null,
  ended: () => Promise<void>,
  clock: Clock,
  tookMs: (request: CallbackRequest) => number,
): Sender {
  let closed = false;
  const counts = { sending: 0, waiting: 0, targets: 0, connections: 0, idleConnections: 0 };
  return {
    inFlight: 0,
    counts,
    busiest: [],
    send(request, mayStillSend, settled) {
      setImmediate(() => {
        const nowMs = clock.nowMs();
        if (closed) {
          settled({ kind: 'withheld', reason: 'closed' });
          return;
        }
        if (!mayStillSend()) {
          settled({ kind: 'withheld', reason: 'may_not_send' });
          return;
        }
        sent.push({ nodeId, atMs: nowMs, request });
        const status = answering(request);
        if (status === null) return;
        const outcome: CallbackOutcome = {
          kind: 'response',
          status,
          retryAfterMs: null,
          excerpt: null,
          startedAtMs: nowMs,
          endedAtMs: nowMs,
        };
        const takesMs = tookMs(request);
        if (takesMs === 0) settled(outcome);
        else clock.setTimer(takesMs, () => settled({ ...outcome, endedAtMs: clock.nowMs() }));
      });
    },
    // No request of this sender fails before it is sent.
    connect: (_url, done) => void setImmediate(() => done(!closed)),
    withhold() {},
    cancel() {},
    close() {
      closed = true;
      return ended();
    },
  };
}
