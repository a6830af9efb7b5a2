import { existsSync, statSync } from 'node:fs';
import { systemClock } from '../clock.ts';
import type { SsrfGuard } from '../dispatch/address-guard.ts';
import { createCallbackProxy, type ProxyOptions } from '../dispatch/callback-proxy.ts';
import { scaleSenderLimits } from '../dispatch/limits.ts';
import { Receivers } from '../dispatch/receivers.ts';
import type { Secrets } from '../dispatch/secrets.ts';
import { createSender } from '../dispatch/sender.ts';
import type { ClusterId, NodeId } from '../raft/types.ts';
import { type DataDirectory, openDataDirectory } from '../store/data-directory.ts';
import { isCorruptionError, StorageRefused } from '../store/log/log-store.ts';
import { createFileSnapshotStore } from '../store/snapshots/file-snapshot-store.ts';
import { snapshotPath } from '../store/state/projection-repair.ts';
import { groupPaths } from '../store/store-layout.ts';
import { ENTRY_VERSION } from '../tasks/entry-version.ts';
import type { NotificationFormat } from '../tasks/fields/choices.ts';
import type { NatsAccess, NatsCredential } from '../transport/nats-access.ts';
import type { NatsEvents } from '../transport/nats-transport.ts';
import { noopTransport, type Transport } from '../transport/transport.ts';
import type { SchedulerNode } from './api.ts';
import { schedulePlanner } from './due/schedule-planner.ts';
import { BASE_IN_FLIGHT, HOUSEKEEPING_BEGINS_MS, STOP_TIMEOUT_MS } from './limits.ts';
import { writeAfterSends } from './log/disk-work.ts';
import { Node } from './node.ts';
import {
  configurationsOf,
  foundAlone,
  GROUP,
  holdsNothing,
  maintainLog,
  type Opened,
  type OpenStoresOptions,
  openStores,
} from './open-stores.ts';
import { findClusterFirst, type Peering } from './start-without-cluster.ts';
import { fetchStateFirst, otherMembersOf } from './start-without-state.ts';
import { createCompaction } from './state/housekeeping.ts';
import { createStateMender } from './state/mending.ts';
import { createOnlineBackup } from './state/online-backup.ts';
import { followSystemZones } from './time/system-zones.ts';

export { qualifyReceiverName } from '../tasks/receiver.ts';
export type { NatsAccess, NatsCredential, NatsEvents, Peering };
export { Receivers };

export interface StartNodeOptions extends OpenStoresOptions {
  readonly nodeId: string;
  readonly guard: SsrfGuard;
  readonly userAgent: string;
  /** The secrets that tasks may name. */
  readonly secrets?: Secrets;
  readonly httpUrl: () => string | null;
  /** Programs that open connections to this node. */
  readonly receivers?: Receivers;
  /** Null if callbacks need none. */
  readonly proxy?: ProxyOptions | null;
  /** How this node reaches the others. Null if it is alone. */
  readonly peering: Peering | null;
  /**
   * The version of entries that this node says it can read. A lower one than its own makes it behave like an older
   * version.
   */
  readonly featureLevel?: number;
  /** How long before its due time this node claims a task, when it leads. */
  readonly lookAheadMs?: number;
  /** The time that targets are told, if that is not the time of the cluster. */
  readonly timestampMs?: () => number;
  /** This node's limit of requests in flight. Absent: BASE_IN_FLIGHT. */
  readonly maxInFlight?: number;
  /** How long a stop waits for callbacks in flight. */
  readonly stopTimeoutMs?: number;
  /** The secret that signs the callbacks of tasks without a `signature`. */
  readonly signature?: string | null;
  /** The URL to call when an execution has failed for good and its task has no `on_failure`. */
  readonly onFailureUrl?: string | null;
  /** The URL to call when a target is down or back. */
  readonly onTargetUrl?: string | null;
  /** The URL to call each minute while callbacks can be sent. */
  readonly heartbeatUrl?: string | null;
  /** The format of the calls of `onFailureUrl` and `onTargetUrl`. */
  readonly noticeFormat?: NotificationFormat;
}

/**
 * Opens the data directory and starts a node on it. Throws StorageRefused if the directory cannot be used; the error
 * says what to do.
 */
export async function startNode(options: StartNodeOptions): Promise<SchedulerNode> {
  const directory = openDataDirectory(options.dataDirectory, options.nodeId as NodeId);
  try {
    const opened = await openStores(options, directory).catch((error: unknown) =>
      startWithoutState(options, directory, error),
    );
    return 'log' in opened ? await startOn(options, opened) : opened;
  } catch (error) {
    directory.close();
    throw error;
  }
}

/** The state is damaged, and so are its copies here. If there are other members, one of them has a whole state. */
async function startWithoutState(
  options: StartNodeOptions,
  directory: DataDirectory,
  error: unknown,
): Promise<SchedulerNode> {
  const { begun: _, ...again } = options;
  const { peering, events, clock = systemClock } = options;
  const members = peering !== null && isCorruptionError(error) ? otherMembersOf(directory) : null;
  if (peering === null || members === null || !(error instanceof Error)) throw error;
  const connect = async (): Promise<Transport> =>
    (await connectOverNats(peering, { directory, clock }))(() => directory.identity.clusterId);
  const startAgain = (): Promise<SchedulerNode> => startNode(again);
  return fetchStateFirst({ directory, clock, events, why: error, connect, startAgain }, members);
}

async function startOn(options: StartNodeOptions, opened: Opened): Promise<SchedulerNode> {
  const { directory, log, projection } = opened;
  const { peering, events, featureLevel = ENTRY_VERSION } = options;
  const begin = (transport: Transport): SchedulerNode => beginNode(options, opened, transport);
  try {
    const connect = peering === null ? null : await connectOverNats(peering, opened);
    const isAlone = peering === null || (peering.peers.length === 0 && peering.wants === 'found');
    if (holdsNothing(log)) {
      if (peering !== null && connect !== null && !isAlone)
        return findClusterFirst({ opened, peering, events, connect, begin });
      foundAlone(opened, featureLevel);
    }
    const transport = connect?.(() => directory.identity.clusterId) ?? noopTransport;
    if (await transport.detectDuplicateProcess()) {
      await transport.close();
      throw alreadyRuns(directory);
    }
    return begin(transport);
  } catch (error) {
    log.close();
    await projection.close({ flush: false });
    throw error;
  }
}

/** As with two processes on one data directory, both would vote under one name (I8). */
const alreadyRuns = ({ path, identity }: DataDirectory): StorageRefused =>
  new StorageRefused(
    'locked',
    `another process runs as node ${identity.nodeId}, and ${path} is a copy of its data directory`,
    'Each machine needs a --node-id and a data directory of its own: start this one with an empty directory and --join. If it is to take ' +
      'the place of the other one, stop that process first.',
  );

/** Loads the client of NATS only now: it is a twentieth of the code, and a node that is alone does not need it. */
async function connectOverNats(peering: Peering, { directory, clock }: Pick<Opened, 'directory' | 'clock'>) {
  const { createNatsTransport } = await import('../transport/nats-transport.ts');
  const { nodeId, instance, incarnation } = directory.identity;
  return (clusterId: () => ClusterId | null): Transport =>
    createNatsTransport({
      access: peering.access,
      names: { cluster: peering.cluster, group: GROUP, nodeId },
      instance,
      incarnation,
      clusterId,
      secret: peering.secret,
      clock,
      events: peering.events,
    });
}

/** Gives a node everything that touches the world, and starts it. */
function beginNode(options: StartNodeOptions, opened: Opened, transport: Transport): SchedulerNode {
  const { directory, log, projection, clock } = opened;
  const { events, guard, userAgent, secrets, httpUrl, peering, receivers, proxy = null } = options;
  const { maxInFlight = BASE_IN_FLIGHT } = options;
  const { path, identity } = directory;
  const { state } = groupPaths(path, GROUP);
  const sender = createSender({
    // Targets compare `webhook-timestamp` with their own clock, so it is cluster time: the clock of this node alone may
    // be wrong.
    clock: { ...clock, nowMs: () => node.nowMs },
    guard,
    limits: scaleSenderLimits(maxInFlight),
    userAgent,
    secrets,
    ...(receivers === undefined ? {} : { receivers }),
    proxy: proxy && createCallbackProxy(proxy),
    sharedBy: () => node.sharing,
    targets: () => projection.entities.meta().targets,
    timestampMs: options.timestampMs,
    broken: (error) => node.fail(error instanceof Error ? error : new Error(String(error))),
    onTransition: ({ key, event, from, to }) => {
      if (node.tracing.isOn) node.tracing.moved('attempt', key, event, from, to);
    },
  });
  const snapshots = createFileSnapshotStore({ directory, projection, log, clock, group: GROUP });
  const node = new Node({
    identity,
    configurations: configurationsOf(log),
    wants: peering?.wants ?? 'found',
    featureLevel: options.featureLevel ?? ENTRY_VERSION,
    lookAheadMs: options.lookAheadMs ?? 0,
    maxInFlight,
    stopTimeoutMs: options.stopTimeoutMs ?? STOP_TIMEOUT_MS,
    secrets,
    signature: options.signature ?? null,
    onFailureUrl: options.onFailureUrl ?? null,
    onTargetUrl: options.onTargetUrl ?? null,
    heartbeatUrl: options.heartbeatUrl ?? null,
    noticeFormat: options.noticeFormat ?? 'json',
    log,
    write: writeAfterSends(log, transport),
    projection,
    snapshots,
    transport,
    sender,
    receivers,
    planner: schedulePlanner,
    clock,
    random: Math.random,
    httpUrl,
    events,
    compact: createCompaction({
      log,
      projection,
      snapshotFile: snapshotPath(path),
      clock,
      postponed: (error) => events.compactionPostponed(error),
      stateBytes: () => (existsSync(state) ? statSync(state).size : 0),
    }),
    firstHousekeepingMs: HOUSEKEEPING_BEGINS_MS,
    backUp: createOnlineBackup({ directory, log, projection, clock }),
    stateMender: createStateMender({ dataDirectory: path, log, projection, clock }),
    group: GROUP,
    startAbove: (incarnation) => directory.raiseIncarnation(incarnation),
    closed: () => {
      maintenance.cancel();
      zones.cancel();
      void snapshots.close();
      directory.close();
    },
  });
  const maintenance = maintainLog(log, clock, (error) => node.fail(error));
  const zones = followSystemZones(clock);
  node.start();
  return node;
}
