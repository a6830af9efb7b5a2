import { allVoters, isQuorum, memberIdOf, voterSetsOf } from '../../raft/quorum.ts';
import type { MemberId } from '../../raft/types.ts';
import { getReserveBytes } from '../../store/disk-space.ts';
import type { TaskDraft } from '../../tasks/decide/command.ts';
import type { NodeContext } from '../replication/node-context.ts';
import type { HostStatus } from '../rpc/messages.ts';

export interface DiskReserveOptions extends Pick<NodeContext, 'core'> {
  readonly hostOf: (member: MemberId) => HostStatus | null;
  readonly isAlive: (peer: MemberId) => boolean;
}

/** A sample of a disk can be this old, so it does not show the latest work. */
const SAMPLE_AGE_MS = 2_000;
const CHECK_INTERVAL_MS = 100;
/** A payload is stored in the log and in the state. */
const COPIES_PER_PAYLOAD = 2;

/** Determines on the leader whether a disk that the cluster needs has only its reserve left. */
export class DiskReserveGuard {
  readonly #options: DiskReserveOptions;
  /** The space for the payloads that were accepted in the current and in the previous period of SAMPLE_AGE_MS. */
  #accepted = { period: 0, bytes: 0, previousBytes: 0 };
  #nextCheckAtMs = 0;
  #fullNodeId: string | null = null;

  constructor(options: DiskReserveOptions) {
    this.#options = options;
  }

  /** Counts the payload and returns null if there is space for it. Otherwise returns the node that lacks space. */
  admit({ callback }: TaskDraft): string | null {
    const { monotonicMs } = this.#options.core;
    if (monotonicMs >= this.#nextCheckAtMs) {
      this.#nextCheckAtMs = monotonicMs + CHECK_INTERVAL_MS;
      const period = Math.floor(monotonicMs / SAMPLE_AGE_MS);
      const { period: last, bytes } = this.#accepted;
      if (period !== last) this.#accepted = { period, bytes: 0, previousBytes: period === last + 1 ? bytes : 0 };
      this.#fullNodeId = this.#findFullNode();
    }
    if (this.#fullNodeId === null) this.#accepted.bytes += COPIES_PER_PAYLOAD * (callback.body?.length ?? 0);
    return this.#fullNodeId;
  }

  #findFullNode(): string | null {
    const { core, isAlive } = this.#options;
    const { self, configuration } = core;
    const voters = voterSetsOf(configuration);
    const hasQuorum = isQuorum(voters, (voter) => voter === self || (isAlive(voter) && !this.#isFull(voter)));
    const full = [self, ...(hasQuorum ? [] : allVoters(voters))].find((member) => this.#isFull(member));
    const members = [...configuration.members, ...(configuration.outgoing ?? [])];
    return members.find((member) => memberIdOf(member) === full)?.nodeId ?? null;
  }

  #isFull(member: MemberId): boolean {
    const disk = this.#options.hostOf(member)?.disk;
    if (disk == null) return false;
    const reserveBytes = getReserveBytes(disk);
    // A burst could fill the disk between two samples. It may use half of the reserve.
    const burstBytes = this.#accepted.bytes + this.#accepted.previousBytes;
    return disk.freeBytes < Math.max(reserveBytes, reserveBytes / 2 + burstBytes);
  }
}
