import { assertRule } from '../../checks/rule.ts';
import type { LeaseChecker } from '../lease-checker.ts';
import type { Job, QueueModel, Start, Turn, Waiting } from './queue-model.ts';

/** The time in which the leader reads and evaluates a job that has become due, or that was returned. */
const EVALUATION_MS = 50;
/** The time in which a new leader scans the waiting jobs, counted from its first claim. Tiny pages take longer. */
const scanMsOf = (pageSize: number): number => 300 + 2_000 / pageSize;

/** The bounds of a number that the leader has counted. */
interface Count {
  readonly min: number;
  readonly max: number;
}

/** The starts that have passed a waiting job in a tie, since its own type or group last had one. */
interface PassedTurns {
  types: Start[];
  groups: Start[];
}

/**
 * Checks every claim against the rule that gives out the free slot of an app (Q10), in the state that the leader had
 * applied when it decided. A claim breaks the rule if a job that could certainly start would certainly go first.
 */
export class OrderChecker {
  /** How many waiting jobs with a key or a limit were judged, and how many each step has put behind a claim. */
  readonly counts = {
    queueClaims: 0,
    withKey: 0,
    withLimit: 0,
    byYield: 0,
    byPriority: 0,
    byType: 0,
    byGroup: 0,
    byTurn: 0,
    byDueTime: 0,
  };
  readonly #model: QueueModel;
  readonly #leases: LeaseChecker;
  readonly #scanMs: number;
  /** When the leader first knew that each job was due. */
  readonly #seenAtMs = new WeakMap<Waiting, number>();
  readonly #passed = new WeakMap<Waiting, PassedTurns>();
  #scan = { index: -1, startedAtMs: 0 };

  constructor(model: QueueModel, leases: LeaseChecker, pageSize: number) {
    this.#leases = leases;
    this.#scanMs = scanMsOf(pageSize);
    this.#model = model;
    model.observers.push(this);
  }

  onTurn({ appliedIndex, leaderClockMs, trueMs }: Turn): void {
    for (const waiting of this.#model.waiting.values()) {
      const isEarly = waiting.sinceIndex > appliedIndex || waiting.dueAtMs > leaderClockMs;
      if (isEarly || this.#isKeyTaken(waiting)) this.#seenAtMs.delete(waiting);
      else if (!this.#seenAtMs.has(waiting)) this.#seenAtMs.set(waiting, trueMs);
    }
  }

  onClaim(start: Start, turn: Turn): void {
    const { waiting, rescanIndex } = this.#model;
    this.counts.queueClaims += 1;
    if (this.#scan.index !== rescanIndex) this.#scan = { index: rescanIndex, startedAtMs: turn.trueMs };
    // A run that replaces another takes over its slot.
    const isExempt = start.job.definition.overlap === 'replace';
    for (const rival of waiting.values()) {
      if (rival === start.waited) continue;
      if (!isExempt && this.#canStart(rival, start, turn)) this.#compare(start, rival, turn);
      else this.#passed.delete(rival);
    }
  }

  #canStart(rival: Waiting, claim: Start, turn: Turn): boolean {
    const { limit } = rival.job.definition;
    if (turn.trueMs - this.#scan.startedAtMs < this.#scanMs || this.#isKeyTaken(rival)) return false;
    // Only an unused limit certainly has room, because failing jobs get a part of it.
    if (limit !== undefined && this.#count(claim, turn, ({ job }) => job.definition.limit === limit).max > 0)
      return false;
    return turn.trueMs - (this.#seenAtMs.get(rival) ?? Infinity) >= (rival.isImmediate ? 0 : EVALUATION_MS);
  }

  /** A job waits for the handler of an earlier run of its key (J5). */
  #isKeyTaken({ job: { definition } }: Waiting): boolean {
    return (
      definition.key != null && this.#model.starts.values().some(({ job }) => job.definition.key === definition.key)
    );
  }

  /**
   * A handler that outlasts its attempt may count until it returns. A job may stop counting once its worker has sent a
   * report, and must not count for the slots of a poll that has this report (Q12).
   */
  #count(claim: Start, turn: Turn, matches: (start: Start) => boolean): Count {
    const hasFreedSlot = (start: Start): boolean =>
      start.term === turn.term && claim.pollIds.some((id) => this.#leases.reportOf(start)?.pollIds.has(id));
    const possible = [...this.#model.starts].filter((start) => matches(start) && !hasFreedSlot(start));
    const certain = possible
      .filter(({ isRejected, end }) => !isRejected && (end?.turn.index ?? Infinity) > turn.appliedIndex)
      .filter((start) => (this.#leases.reportOf(start)?.atMs ?? Infinity) > turn.trueMs);
    return { min: certain.length, max: possible.length };
  }

  /** Whether a job yields because the failing jobs have more than half of the slots. At half, either is right. */
  #yields({ failing }: Start | Waiting, claim: Start, turn: Turn): 'yes' | 'no' | 'maybe' {
    if (failing === 'no') return 'no';
    const count = (...kinds: readonly string[]): Count =>
      this.#count(claim, turn, (start) => kinds.includes(start.failing));
    if (count('yes', 'maybe').max < count('no').min) return 'no';
    return failing === 'yes' && count('yes').min > count('no', 'maybe').max ? 'yes' : 'maybe';
  }

  #compare(start: Start, rival: Waiting, turn: Turn): void {
    const { job } = start;
    const describe = (why: string) => () =>
      `entry ${turn.index} (decided at ${turn.appliedIndex}) claims ${formatJob(start)} before ${formatJob(rival)}, which waits since entry ${rival.sinceIndex} and has been due for ${turn.leaderClockMs - rival.dueAtMs} ms: ${why}`;
    const passed = this.#passed.get(rival) ?? { types: [], groups: [] };
    this.#passed.delete(rival);

    const startYields = this.#yields(start, start, turn);
    const rivalYields = this.#yields(rival, start, turn);
    assertRule(startYields !== 'yes' || rivalYields !== 'no', 'Failing Jobs Yield', describe('most jobs are failing'));
    if (rivalYields === 'yes' && startYields === 'no') this.counts.byYield += 1;
    // Two failing jobs yield together.
    if (rivalYields !== 'no' && !(start.failing === 'yes' && rival.failing === 'yes')) return;

    this.counts.withKey += Number(rival.job.definition.key != null);
    this.counts.withLimit += Number(rival.job.definition.limit !== undefined);
    assertRule(job.priority <= rival.job.priority, 'Most Urgent First', describe('it is more urgent'));
    if (job.priority < rival.job.priority) {
      this.counts.byPriority += 1;
      return;
    }

    const level = job.type !== rival.job.type ? 'types' : job.group !== rival.job.group ? 'groups' : null;
    if (level === null) {
      // The retries of a group take turns with its first attempts.
      if (start.waited === undefined || start.failing !== rival.failing || start.failing === 'maybe') return;
      this.counts.byDueTime += 1;
      assertRule(start.waited.placeAtMs <= rival.dueAtMs, 'Earliest Due First', describe('it was due earlier'));
      return;
    }
    const isAlike = (a: Job, b: Job): boolean => a.type === b.type && (level === 'types' || a.group === b.group);
    const own = this.#count(start, turn, (other) => isAlike(other.job, job));
    const others = this.#count(start, turn, (other) => isAlike(other.job, rival.job));
    assertRule(
      own.min <= others.max,
      'Fewest Running First',
      describe(`the ${level} run ${own.min} and ${others.max}`),
    );
    if (level === 'groups') passed.types = [];
    this.#passed.set(rival, passed);
    if (own.min < others.max) {
      this.counts[level === 'types' ? 'byType' : 'byGroup'] += 1;
      return;
    }
    this.counts.byTurn += 1;
    // The retries and the first attempts of a type each have a round of groups.
    const isRepeat = passed[level].some(
      (earlier) => isAlike(earlier.job, job) && (level === 'types' || earlier.failing === start.failing),
    );
    assertRule(!isRepeat, 'Ties Take Turns', describe(`it wins a second tie of the ${level}`));
    passed[level].push(start);
  }
}

const formatJob = ({ job: { taskId, type, priority, group }, failing }: Start | Waiting): string =>
  `${taskId} (${type}, priority ${priority}, group ${group}, failing: ${failing})`;
