import type { Clock } from '../../../src/lib/base/clock.ts';
import { refused } from '../../../src/lib/base/result.ts';
import type { LocalWorkers } from '../../../src/node/delivery/http/connections/receivers.ts';
import type { Sender } from '../../../src/node/delivery/http/sender.ts';
import { FALLBACK_MAX_IN_FLIGHT } from '../../../src/node/delivery/limits.ts';
import type { NodeEvents } from '../../../src/node/dependencies.ts';
import { Node } from '../../../src/node/node.ts';
import { QUEUE_LIMITS, type QueueLimits } from '../../../src/node/scheduler/limits.ts';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { readRaftConfigurations } from '../../../src/node/startup/open-stores.ts';
import type { RaftRole } from '../../../src/raft/role.ts';
import type { ClusterId, Entry, Incarnation, LogIndex, MemberId, NonVoterKind } from '../../../src/raft/types.ts';
import type { Host } from '../../../src/sim/host.ts';
import type { HostedProcess } from '../../../src/sim/process.ts';
import type { Random } from '../../../src/sim/random.ts';
import type { LogStore } from '../../../src/store/log/log-store.ts';
import type { Projection } from '../../../src/store/state/projection.ts';
import { noopTransport, type Transport, type TransportListener } from '../../../src/transport/transport.ts';
import { deepFreeze } from '../../support/deep-freeze.ts';
import { freezeNodeEvents } from '../frozen-events.ts';
import { openMemoryLogStore } from '../memory/memory-log-store.ts';
import { openMemoryProjection } from '../memory/memory-projection.ts';
import { createMemorySnapshotStore } from '../memory/memory-snapshot-store.ts';
import { type NodeDisk, SlowLog } from './node-disk.ts';

/**
 * A simulated host that runs a full production node. The node's I/O goes to the simulation, and does nothing once the
 * process is dead.
 */

export type NodeHost = Host<NodeDisk, NodeProcess>;

export interface NodeProcessDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly queue: ConstructorParameters<typeof SlowLog>[2];
  /** Evicts all entities on each flush, like a small cache. */
  readonly evictsOnFlush: boolean;
  /** Chooses the entities that the store rebuilds from their stored form. */
  readonly evictionRandom: Random;
  /** If true, writes take time. Otherwise each write is durable when the call returns, as in production. */
  readonly slowDisk: boolean;
  readonly compacts: boolean;
  /** The role that the node requests if it is not in any configuration. */
  readonly wants: NonVoterKind;
  readonly lookAheadMs: number;
  readonly electionTimeoutMs?: number;
  readonly checkpointIntervalMs: number;
  readonly queueLimits?: QueueLimits;
  readonly maxInFlight?: number;
  readonly featureLevel: number;
  readonly send: Pick<Transport, 'send' | 'probe' | 'broadcast' | 'connectionProblem'>;
  readonly sender: Sender;
  readonly receivers: LocalWorkers;
  readonly applied: (index: LogIndex, entry: Entry, process: NodeProcess) => void;
  readonly events: NodeEvents;
  readonly onAbsent?: (peer: MemberId) => void;
  readonly onWrite: (entries: readonly Entry[]) => void;
}

const LOAD_MS_MAX = 3;
const COMPACT_ROWS = 1_000;
const clusterId = 'simulated' as ClusterId;

export class NodeProcess implements HostedProcess {
  readonly node: Node;
  readonly clock: Clock;
  readonly projection: Projection;
  readonly #log: LogStore;
  readonly #slow: SlowLog;
  #listener: TransportListener | null = null;
  readonly #onAbsent: NodeProcessDeps['onAbsent'];
  #isAlive = true;
  #hasFailed = false;
  isStopping = false;
  hasStoppedCleanly = false;
  /** Cheaper than `role`, for a checker that looks after every step. */
  isLeader = false;

  constructor(host: NodeHost, world: NodeProcessDeps) {
    const { disk } = host;
    this.clock = world.clock;
    this.#onAbsent = world.onAbsent;
    disk.starts += 1;
    disk.highestIncarnation = Math.max(disk.highestIncarnation, disk.starts);
    freezeNodeEvents();
    const opened = openMemoryProjection({
      freeze: deepFreeze,
      disk: disk.state,
      evictsOnFlush: world.evictsOnFlush,
      evictionRandom: world.evictionRandom,
      delay: createDiskDelay(host, world.random),
    });
    const log = openMemoryLogStore(disk.log, { onLostTail: 'recover', state: opened });
    opened.attachLog(log);
    this.#log = log;
    this.projection = this.#observe(opened, world);
    this.#slow = new SlowLog(disk, log, world.queue, world.random, (run) => {
      if (this.#isAlive) host.now(run);
    });
    this.node = new Node({
      identity: {
        clusterId,
        nodeId: host.nodeId,
        instance: host.instance,
        incarnation: disk.starts as Incarnation,
      },
      configurations: readRaftConfigurations(log),
      wants: world.wants,
      lookAheadMs: world.lookAheadMs,
      electionTimeoutMs: world.electionTimeoutMs,
      checkpointIntervalMs: world.checkpointIntervalMs,
      queueLimits: world.queueLimits ?? QUEUE_LIMITS,
      maxInFlight: world.maxInFlight ?? FALLBACK_MAX_IN_FLIGHT,
      featureLevel: world.featureLevel,
      log,
      write: (write, durable, failed) => {
        if (!this.#isAlive) return;
        world.onWrite(write.entries);
        if (world.slowDisk) this.#slow.write(write, durable, failed);
        else {
          this.#armWriteFailure(disk);
          log.persist(write);
          durable();
        }
      },
      projection: this.projection,
      snapshots: createMemorySnapshotStore({
        disk: disk.snapshots,
        stateDisk: disk.state,
        projection: this.projection,
        log,
        name: `${host.nodeId}-${host.instance}`,
      }),
      transport: this.#transport(world),
      sender: world.sender,
      receivers: world.receivers,
      planner: schedulePlanner,
      clock: world.clock,
      random: () => world.random.next(),
      generateKey: () => `chosen by ${host.nodeId} in its start ${disk.starts}`,
      httpUrl: null,
      presence: {
        restored: disk.presence,
        save: (presence) => {
          if (this.#isAlive) disk.presence = presence;
        },
      },
      events: {
        ...world.events,
        roleChanged: (role, ...details) => {
          this.isLeader = role === 'leader';
          world.events.roleChanged(role, ...details);
        },
        failed: (...details) => {
          // A node that has shut down may still fail to flush its state.
          this.#hasFailed ||= this.node.health().state !== 'stopped';
          this.isLeader = false;
          world.events.failed(...details);
        },
      },
      compact: async (bounds) => {
        if (!world.compacts) return null;
        await this.projection.flush();
        const through = bounds.compactableThrough(this.projection.durableIndex);
        const term = log.termAt(through);
        if (!this.#isAlive || term === undefined || through <= log.base.index) return null;
        log.compact(through, bounds.configurationAt(through), COMPACT_ROWS);
        bounds.compacted(through, term);
        return null;
      },
      backUp: async () => refused('a disk in memory is not backed up'),
      group: 0,
      setIncarnationFloor: (incarnation) => {
        disk.starts = Math.max(disk.starts, incarnation);
      },
      onClosed: () => {
        this.hasStoppedCleanly = this.#isAlive && !this.#hasFailed;
      },
    });
  }

  /** Separate from the constructor, because the host must know the process first. */
  start(): void {
    this.node.start();
  }

  /** Graceful shutdown: in-flight requests may finish, and the node's claims move to other nodes. */
  stop(): Promise<void> {
    this.isStopping = true;
    return this.node.stop();
  }

  get role(): RaftRole {
    return this.node.status().role;
  }
  get listener(): TransportListener | null {
    return this.#listener;
  }
  unreachable(peer: MemberId): void {
    this.#listener?.unreachable(peer);
  }
  absent(peer: MemberId): void {
    this.#onAbsent?.(peer);
    this.#listener?.absent(peer);
  }

  /** Kills the process. The first `surviving` of its pending writes still reach the disk. */
  kill(surviving: number): void {
    this.#isAlive = false;
    this.#slow.crash(surviving);
    this.#log.close();
    void this.projection.close({ flush: false });
  }

  #armWriteFailure(disk: NodeDisk): void {
    if (disk.failing !== null) disk.log.failNextWrite('EIO', disk.failing);
    disk.failing = null;
  }

  #transport(world: NodeProcessDeps): Transport {
    return {
      ...noopTransport,
      connectionProblem: world.send.connectionProblem,
      send: (to, batch) => {
        if (this.#isAlive) world.send.send(to, batch);
      },
      probe: (peer, batch) => {
        if (this.#isAlive) world.send.probe(peer, batch);
      },
      broadcast: (broadcast) => {
        if (this.#isAlive) world.send.broadcast(broadcast);
      },
      listen: (listener) => {
        this.#listener = listener;
      },
    };
  }

  /**
   * Wraps the projection so that the checkers see every applied entry, in order. The projection itself is not modified.
   */
  #observe(projection: Projection, world: NodeProcessDeps): Projection {
    const observed: Projection = Object.create(projection, {
      markApplied: {
        value: (index: LogIndex, text?: string): void => {
          projection.markApplied(index, text);
          const [entry] = this.#log.read(index, 1);
          if (entry !== undefined && this.#isAlive) world.applied(index, entry, this);
        },
      },
    });
    return observed;
  }
}

/** Simulates occasional latency of the state's disk. Operations complete in FIFO order. */
function createDiskDelay(host: NodeHost, random: Random): () => Promise<void> {
  let before = Promise.resolve();
  let waiting = 0;
  return () => {
    if (waiting === 0 && random.chance(0.7)) return Promise.resolve();
    waiting += 1;
    const { promise, resolve } = Promise.withResolvers<void>();
    host.schedule(random.next() * LOAD_MS_MAX, resolve);
    before = before
      .then(() => promise)
      .then(() => {
        waiting -= 1;
      });
    return before;
  };
}
