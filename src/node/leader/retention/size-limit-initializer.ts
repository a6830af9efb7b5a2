import { memberIdOf } from '../../../raft/quorum.ts';
import type { MemberId } from '../../../raft/types.ts';
import { computeAutoLimitBytes, isSizeLimitPending } from '../../../tasks/retention/size-limit.ts';
import type { NodeContext } from '../../replication/node-context.ts';
import { proposeAsync } from '../../replication/proposal-queue.ts';
import type { LeaderService, NextDelayMs } from '../service-runner.ts';

interface SizeLimitInitializerOptions extends Pick<NodeContext, 'core' | 'meta' | 'replica'> {
  readonly diskBytesOf: (member: MemberId) => number | null;
}

/** A voter that stays down must not leave the others without a limit. */
const DISK_REPORT_TIMEOUT_MS = 60_000;

/** Leader service that computes the size limit of a new cluster, once the voters have reported their disks. */
export class SizeLimitInitializer implements LeaderService {
  readonly name = 'size-limit-initializer';
  readonly intervalMs = 250;
  readonly #options: SizeLimitInitializerOptions;
  #waitUntilMs = 0;

  constructor(options: SizeLimitInitializerOptions) {
    this.#options = options;
  }

  onTermStarted(): void {
    this.#waitUntilMs = this.#options.core.monotonicMs + DISK_REPORT_TIMEOUT_MS;
  }

  run(): NextDelayMs | Promise<NextDelayMs> {
    const { core, meta, replica, diskBytesOf } = this.#options;
    if (!isSizeLimitPending(meta().retention?.size)) return;
    const voters = core.configuration.members.filter(({ kind }) => kind === 'voter');
    const disks = voters.flatMap((voter) => diskBytesOf(memberIdOf(voter)) ?? []);
    if (disks.length < (core.monotonicMs < this.#waitUntilMs ? voters.length : 1)) return;
    const event = { type: 'SizeLimitComputed', bytes: computeAutoLimitBytes(disks) } as const;
    return proposeAsync(replica, { requires: [], events: [event], by: 'retention' }).then(() => undefined);
  }
}
