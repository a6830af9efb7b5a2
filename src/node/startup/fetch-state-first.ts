import { rmSync } from 'node:fs';
import { type Clock, toActorClock } from '../../lib/base/clock.ts';
import { allMemberIds } from '../../raft/membership.ts';
import type { SnapshotMetadata } from '../../raft/messages.ts';
import { extractNodeId, type LogIndex, type MemberId, memberId } from '../../raft/types.ts';
import { closing } from '../../store/closing.ts';
import type { DataDirectory } from '../../store/data-directory.ts';
import { readLastIncludedAt, StorageRefused } from '../../store/log/log-store.ts';
import { openLogStore } from '../../store/log/sqlite-log-store.ts';
import { finishSnapshotInstall, writeInstallMarker } from '../../store/snapshots/snapshot-install.ts';
import { enableWalInHeader, replaceStateFile } from '../../store/state/projection-copy.ts';
import { quarantineStateFile } from '../../store/state/projection-repair.ts';
import { groupPaths } from '../../store/store-layout.ts';
import type { Transport } from '../../transport/transport.ts';
import type { SchedulerNode } from '../api.ts';
import type { PeerVersionFilter } from '../cluster/peer-versions.ts';
import type { NodeEvents } from '../dependencies.ts';
import { Tracer } from '../observability/tracer.ts';
import { StateFetcher } from '../recovery/state-transfer.ts';
import { parseRpcMessage, RPC_KINDS } from '../rpc/messages.ts';
import { PendingNode } from './pending-node.ts';

interface FetchStateOptions {
  readonly directory: DataDirectory;
  readonly clock: Clock;
  readonly events: NodeEvents;
  readonly why: Error;
  readonly versions: PeerVersionFilter;
  /** Connects to the peers with this member's identity. */
  readonly connect: () => Promise<Transport>;
  /** Restarts the node on the same directory once it has an intact state. */
  readonly restart: () => Promise<SchedulerNode>;
}

interface KnownMembers {
  readonly others: readonly MemberId[];
  /** The index of the entry that precedes the local log. */
  readonly fromIndex: LogIndex;
}

/** Reads the other members from the log. Returns null if the log is corrupt too, or names no other members. */
export function readOtherMembers(directory: DataDirectory): KnownMembers | null {
  if (!directory.logCreated) return null;
  const { nodeId, instance } = directory.identity;
  try {
    using log = closing(openLogStore(directory, { verifyFrom: 1 }));
    const configuration = readLastIncludedAt(log, log.lastIndex)?.configuration ?? { members: [] };
    const others = allMemberIds(configuration).filter((one) => one !== memberId(nodeId, instance));
    return others.length === 0 ? null : { others, fromIndex: log.base.index };
  } catch (error) {
    if (error instanceof StorageRefused) return null;
    throw error;
  }
}

/**
 * Starts a member that cannot open its state and has no intact copy of it. The member fetches a peer's state first. It
 * keeps its log, its vote, and everything that it has acknowledged.
 */
export async function fetchStateBeforeStart(
  options: FetchStateOptions,
  { others, fromIndex }: KnownMembers,
): Promise<SchedulerNode> {
  const { directory, clock, events, why, versions, connect, restart } = options;
  const transport = await connect();
  const stopping = new AbortController();
  const tracer = new Tracer(directory.identity.nodeId, clock);
  let isClosed = false;
  const fetcher = new StateFetcher({
    others: () => others,
    send: (to, message) =>
      transport.send(to, { raft: [], notes: [message], clockMs: clock.nowMs(), clusterMs: clock.nowMs() }),
    clock,
    machineHost: { clock: toActorClock(clock), onTransition: tracer.recordLifecycle },
  });
  transport.listen({
    received(from, { notes }) {
      for (const message of notes.map(parseRpcMessage))
        if (message?.kind === RPC_KINDS.stateChunkResponse) fetcher.handleResponse(from, message);
    },
    unreachable() {},
    absent() {},
    onDiscovery() {},
  });
  async function close(): Promise<void> {
    if (isClosed) return;
    isClosed = true;
    await transport.close();
    directory.close();
  }
  async function fetchAndRestart(): Promise<SchedulerNode | null> {
    const head = await fetcher.fetch(groupPaths(directory.path), fromIndex, stopping.signal);
    if (head === null) return null;
    installFetchedState(directory, head);
    await close();
    events.stateRepair(null);
    return restart();
  }
  events.fetchingState(why);
  const names = others.map(extractNodeId).join(', ');
  const node = new PendingNode({
    ...options,
    transport,
    startedNode: fetchAndRestart(),
    cancel: () => stopping.abort(),
    describeWait: () =>
      `${why.message}, and this disk has no intact copy: waiting for a state transfer from ${names}${formatProblem(transport.connectionProblem() ?? versions.problem)}`,
    tracer,
    close,
  });
  events.healthChanged(node.health());
  return node;
}

const formatProblem = (problem: string | null): string => (problem === null ? '' : `; ${problem}`);

/**
 * Installs the fetched state. The log is kept if it contains the state's last entry. Otherwise it is discarded, as
 * after a snapshot (paper §7).
 */
function installFetchedState(directory: DataDirectory, { index, term, configuration }: SnapshotMetadata): void {
  const paths = groupPaths(directory.path);
  const log = openLogStore(directory, { verifyFrom: 1 });
  const logMatches = log.termAt(index) === term;
  // Elections took place without this node. It adopts their term, in which it has not voted.
  if (term > log.hardState.term) log.persist({ hardState: { term, votedFor: null }, entries: [] });
  log.close();
  enableWalInHeader(paths.partial);
  quarantineStateFile(paths.state);
  if (logMatches) {
    replaceStateFile(paths.partial, paths.state);
    rmSync(paths.partialHeader, { force: true });
    return;
  }
  directory.raiseFormat(configuration);
  writeInstallMarker(paths, { index, term, configuration });
  finishSnapshotInstall(directory);
}
