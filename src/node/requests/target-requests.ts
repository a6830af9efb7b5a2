import type { ConnectedWorkers } from '../../dispatch/receivers.ts';
import { featureLevelOf } from '../../raft/membership.ts';
import { ok } from '../../result.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import { OUTAGES_LEVEL } from '../../tasks/entry-version.ts';
import { parseTargetKeys } from '../../tasks/outage.ts';
import { urlOfReceiver } from '../../tasks/receiver.ts';
import type { Backlog, ReadOutcome, SeenTarget, SeenTargets, UnavailableReason } from '../api.ts';
import type { QueueStats } from '../due/queue-stats.ts';
import type { Scheduler } from '../due/scheduler.ts';
import type { TrackedTarget } from '../due/tracked-target.ts';
import { RETRY_AFTER_MS, TARGETS_SEEN_BYTES_MAX, TARGETS_SEEN_MAX } from '../limits.ts';
import type { ThroughLeader } from '../log/asking.ts';
import { bytesOfJson } from '../log/peer-notes.ts';
import type { SharedParts } from '../shared-parts.ts';

/** The maximum number of queues that a response lists for one target, and for the overflow queues. */
export const QUEUES_LISTED_MAX = 10;

interface TargetRequestsOptions extends Pick<SharedParts, 'core' | 'meta' | 'nextAskId' | 'health'> {
  readonly throughLeader: ThroughLeader;
  readonly scheduler: Pick<Scheduler, 'programs' | 'queueStats' | 'retryTargets'>;
}

/** Lists targets for an operator, and has them tried. Only the leader has the runs that wait. */
export class TargetRequests {
  readonly #options: TargetRequestsOptions;

  constructor(options: TargetRequestsOptions) {
    this.#options = options;
  }

  /** With a URL, the targets that it stands for are tried now. */
  async ask(retry: string | null): Promise<ReadOutcome<SeenTargets>> {
    const { core, nextAskId, throughLeader } = this.#options;
    // Until all members know of outages, no run waits for a target, and an older leader would not answer.
    if (featureLevelOf(core.configuration) < OUTAGES_LEVEL) return ok(this.here(retry));
    const told = await throughLeader.untilKnown<Told>({
      askId: nextAskId(),
      ask: { type: 'targets', retry },
      here: async () => ({ outcome: 'told', seen: this.here(retry) }),
      read: (answer) => (answer.type === 'targets' ? { outcome: 'told', seen: answer.seen } : null),
      unavailable,
      // It does no harm if a target is tried twice.
      unknown: () => unavailable('no_leader'),
    });
    return told.outcome === 'told' ? ok(told.seen) : { ...told, ok: false };
  }

  /** Answers as the leader. */
  here(retry: string | null): SeenTargets {
    const { health, meta, scheduler } = this.#options;
    if (retry === null) return seenTargets(health.outages, meta(), scheduler.programs, scheduler.queueStats());
    return retryTargets(scheduler, retry);
  }
}

type Told = { readonly outcome: 'told'; readonly seen: SeenTargets } | ReturnType<typeof unavailable>;

const unavailable = (reason: UnavailableReason) =>
  ({ outcome: 'unavailable', reason, retryAfterMs: RETRY_AFTER_MS }) as const;

export function seenTargets(
  tripped: readonly TrackedTarget[],
  { targets: settings = {} }: StateMeta,
  programs: ConnectedWorkers = {},
  queues: readonly QueueStats[] = [],
): SeenTargets {
  const trippedNames = new Set(tripped.map(({ name }) => name));
  const isUp = (target: string | null): target is string => target !== null && !trippedNames.has(target);
  const connected = new Map(Object.entries(programs).map(([receiver, program]) => [urlOfReceiver(receiver), program]));
  const queuesByTarget = Map.groupBy(queues, ({ target }) => target);
  const getDepth = (target: string | null): number => sumDepths(queuesByTarget.get(target) ?? []);
  const byDepth = (one: string, other: string): number => getDepth(other) - getDepth(one);

  const configured = [...new Set([...connected.keys(), ...Object.keys(settings)])].filter(isUp);
  const backlogged: { readonly target: string; readonly depth: number }[] = [];
  for (const [target, own] of queuesByTarget) if (isUp(target)) backlogged.push({ target, depth: sumDepths(own) });
  backlogged.sort((one, other) => other.depth - one.depth);
  const idleCount = configured.filter((target) => !queuesByTarget.has(target)).length;
  // Backlogs have a separate quota, so that a burst does not displace the connected workers from the list.
  const up = new Set([
    ...configured.slice(0, Math.max(0, TARGETS_SEEN_MAX - tripped.length)),
    ...backlogged.slice(0, TARGETS_SEEN_MAX).map(({ target }) => target),
  ]);
  const candidates = [...listTripped(tripped), ...[...up].sort(byDepth).map((target) => ({ ...UP, target }))].map(
    (one) => {
      const program = connected.get(one.target);
      return {
        ...one,
        concurrency: settings[one.target]?.concurrency ?? null,
        ...(program === undefined ? {} : { connected: program }),
        backlog: { queued: getDepth(one.target), queues: [] },
      };
    },
  );

  // Targets take from the budget before queues do, so a full response loses details rather than targets.
  const fits = createByteBudget();
  const listed = candidates.filter(fits);
  const describeBacklog = (target: string | null): Backlog => ({
    queued: getDepth(target),
    queues: (queuesByTarget.get(target) ?? [])
      .sort((one, other) => other.depth - one.depth)
      .slice(0, QUEUES_LISTED_MAX)
      .map(({ target: _target, ...queue }) => queue)
      .filter(fits),
  });
  return {
    ...(queuesByTarget.has(null) ? { overflow: describeBacklog(null) } : {}),
    targets: listed.map((one) => ({ ...one, backlog: describeBacklog(one.target) })),
    isCut: listed.length < tripped.length + backlogged.length + idleCount,
  };
}

const sumDepths = (queues: readonly QueueStats[]): number => queues.reduce((sum, { depth }) => sum + depth, 0);

/** Probes the targets under a URL and wakes their retries. Returns those that are down or have waiting runs. */
export function retryTargets(scheduler: Pick<Scheduler, 'retryTargets'>, url: string): SeenTargets {
  const meant = scheduler.retryTargets((target) => isMeant(target, url));
  const targets = listTripped(meant).filter(createByteBudget());
  return { targets, isCut: targets.length < meant.length };
}

/**
 * Whether somebody means this target. The URL may be that of a task, a target as lists and notices show it, also
 * without `https://`, or the beginning of several targets.
 */
function isMeant(tracked: TrackedTarget, given: string): boolean {
  const target = tracked.name;
  const url = URL.parse(/^[a-z]+:\/\//i.test(given) ? given : `${new URL(target).protocol}//${given}`);
  if (url === null) return false;
  const { path, location } = parseTargetKeys(url.href);
  const beginning = path.replace(/\/$/, '');
  // The origin's circuit breaker, or a health check, may cover the URL.
  const isAbove = tracked.isPrefix && `${location}/`.startsWith(`${target}/`);
  return isAbove || target === beginning || target.startsWith(`${beginning}/`);
}

const listTripped = (tripped: readonly TrackedTarget[]): readonly SeenTarget[] =>
  tripped
    .toSorted((one, other) => other.waiting - one.waiting || one.sinceMs - other.sinceMs)
    .slice(0, TARGETS_SEEN_MAX)
    .map(asSeen);

/**
 * Returns a filter that accepts values while their total size stays within the limit. A URL can have any length, and the
 * response has to fit into one message.
 */
function createByteBudget(): (value: object) => boolean {
  let bytesLeft = TARGETS_SEEN_BYTES_MAX;
  return (value) => {
    const bytes = bytesOfJson(value);
    const fits = bytes <= bytesLeft;
    if (fits) bytesLeft -= bytes;
    return fits;
  };
}

const UP = { state: 'up', sinceMs: null, reason: null, waiting: 0, oldestDueAtMs: null, concurrency: null } as const;

function asSeen({ name: target, state, sinceMs, reason, waiting, oldestScheduledAtMs }: TrackedTarget): SeenTarget {
  return {
    ...UP,
    target,
    ...(state === 'up' ? {} : { state, sinceMs, reason }),
    waiting,
    oldestDueAtMs: oldestScheduledAtMs,
  };
}
