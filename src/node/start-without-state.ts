import { rmSync } from 'node:fs';
import type { Clock } from '../clock.ts';
import { allMemberIds } from '../raft/membership.ts';
import type { SnapshotMetadata } from '../raft/messages.ts';
import { type LogIndex, type MemberId, memberId } from '../raft/types.ts';
import type { DataDirectory } from '../store/data-directory.ts';
import { lastIncludedAt, StorageRefused } from '../store/log/log-store.ts';
import { openLogStore } from '../store/log/sqlite-log-store.ts';
import { finishSnapshotInstall, writeInstallMarker } from '../store/snapshots/snapshot-install.ts';
import { INITIAL_STATE_META } from '../store/state/projection.ts';
import { enableWalInHeader, replaceStateFile } from '../store/state/projection-copy.ts';
import { quarantineStateFile } from '../store/state/projection-repair.ts';
import { groupPaths } from '../store/store-layout.ts';
import type { Transport } from '../transport/transport.ts';
import type { SchedulerNode } from './api.ts';
import { schedulePlanner } from './due/schedule-planner.ts';
import { readNote } from './log/peer-notes.ts';
import { Tracing } from './log/tracing.ts';
import { statusBefore } from './members/cluster-status.ts';
import { FindingNode } from './members/finding-cluster.ts';
import type { NodeEvents } from './node-parts.ts';
import { FetchingState } from './state/mending.ts';
import { metricsBefore } from './watching/node-metrics.ts';
import { Statistics } from './watching/statistics.ts';

/**
 * Starts a member whose state cannot be opened, and that has no whole copy of it either. It gets the state of another
 * member before it begins. It keeps its log, its vote, and everything that it has acknowledged.
 */
interface WithoutState {
  readonly directory: DataDirectory;
  readonly clock: Clock;
  readonly events: NodeEvents;
  readonly why: Error;
  /** Connects as the member that this node is. */
  readonly connect: () => Promise<Transport>;
  /** Starts the node again on the same directory, which has a whole state then. */
  readonly startAgain: () => Promise<SchedulerNode>;
}

interface KnownMembers {
  readonly others: readonly MemberId[];
  /** The log begins after this entry. */
  readonly fromIndex: LogIndex;
}

/** Returns null if the log does not tell, because it is damaged as well or names no other members. */
export function otherMembersOf(directory: DataDirectory): KnownMembers | null {
  if (!directory.logCreated) return null;
  const { nodeId, instance } = directory.identity;
  try {
    const log = openLogStore(directory, { verifyFrom: 1 });
    try {
      const configuration = lastIncludedAt(log, log.lastIndex)?.configuration ?? { members: [] };
      const others = allMemberIds(configuration).filter((one) => one !== memberId(nodeId, instance));
      return others.length === 0 ? null : { others, fromIndex: log.base.index };
    } finally {
      log.close();
    }
  } catch (error) {
    if (error instanceof StorageRefused) return null;
    throw error;
  }
}

export async function fetchStateFirst(
  without: WithoutState,
  { others, fromIndex }: KnownMembers,
): Promise<SchedulerNode> {
  const { directory, clock, events, why, connect, startAgain } = without;
  const transport = await connect();
  let isStopping = false;
  let isOver = false;
  const fetching = new FetchingState({
    others: () => others,
    send: (to, note) =>
      transport.send(to, { raft: [], notes: [note], clockMs: clock.nowMs(), clusterMs: clock.nowMs() }),
    clock,
    isStopping: () => isStopping,
  });
  transport.listen({
    received(from, { notes }) {
      for (const note of notes.map(readNote)) if (note?.kind === 'state-told') fetching.told(from, note);
    },
    unreachable() {},
    absent() {},
    onDiscovery() {},
  });
  async function close(): Promise<void> {
    if (isOver) return;
    isOver = true;
    await transport.close();
    directory.close();
  }
  async function become(): Promise<SchedulerNode | null> {
    const head = await fetching.fetch(groupPaths(directory.path), fromIndex);
    if (head === null) return null;
    putInPlace(directory, head);
    await close();
    events.mending(null);
    return startAgain();
  }
  events.fetchingState(why);
  const names = others.map((one) => one.split('/')[0]).join(', ');
  const node = new FindingNode({
    becomes: become(),
    stopFinding: () => {
      isStopping = true;
    },
    waitsFor: () =>
      `${why.message}, and no copy on this disk is whole: waiting for the state of ${names}${trouble(transport)}`,
    metrics: () => metricsBefore(transport.counts()),
    status: () => statusBefore(directory.identity),
    statistics: (window) => new Statistics(NOTHING).read(window, clock.nowMs()),
    tracing: new Tracing(directory.identity.nodeId, clock),
    planner: schedulePlanner,
    failed: (error) => events.failed('storage', error),
    close,
  });
  events.lifeChanged(node.health());
  return node;
}

const NOTHING = { meta: () => INITIAL_STATE_META, task: () => undefined, execution: () => undefined };

function trouble(transport: Transport): string {
  const said = transport.connectionProblem();
  return said === null ? '' : `; ${said}`;
}

/**
 * The log continues after the new state. If it ends before that, or has another entry there, it begins anew, as after a
 * snapshot (paper §7).
 */
function putInPlace(directory: DataDirectory, { index, term, configuration }: SnapshotMetadata): void {
  const paths = groupPaths(directory.path);
  const log = openLogStore(directory, { verifyFrom: 1 });
  const goesOn = log.termAt(index) === term;
  // There were elections without this node. It knows of their term now, but has not voted in it.
  if (term > log.hardState.term) log.persist({ hardState: { term, votedFor: null }, entries: [] });
  log.close();
  enableWalInHeader(paths.partial);
  quarantineStateFile(paths.state);
  if (goesOn) {
    replaceStateFile(paths.partial, paths.state);
    rmSync(paths.partialHeader, { force: true });
    return;
  }
  directory.raiseFormat(configuration);
  writeInstallMarker(paths, { index, term, configuration });
  finishSnapshotInstall(directory);
}
