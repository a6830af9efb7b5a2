import type { Clock } from '../../clock.ts';
import { featureLevelOf } from '../../raft/membership.ts';
import type { Projection, RunRef } from '../../store/state/projection.ts';
import { isFromEarlierIncarnation } from '../../tasks/claim.ts';
import type { SchedulePlanner } from '../../tasks/due-times.ts';
import { type LogDecision, refsOfRun } from '../../tasks/entry.ts';
import { CLOCK_JUMPS_LEVEL, HISTORY_LEVEL } from '../../tasks/entry-version.ts';
import type { ClaimHolder, TaskEvent } from '../../tasks/event.ts';
import { hasOpenAttempt } from '../../tasks/execution.ts';
import type { DecideEnd } from '../deciding-ends.ts';
import { LOST_LOOKED_FOR_MS, OPEN_CLAIMS_PAGE, PLAN_B_LOOK_MS, SETTLE_BATCH } from '../limits.ts';
import { proposed } from '../log/proposal-queue.ts';
import type { Replica } from '../log/replica.ts';
import type { NodeParts } from '../node-parts.ts';
import type { ExpectingSuccess } from './expecting-success.ts';
import type { Scheduler } from './scheduler.ts';

/**
 * The duties of a leader before and beside its claims: it makes its start known, settles the claims of lost nodes, and
 * counts those of the others.
 */
export interface LeaderDutiesOptions {
  readonly identity: NodeParts['identity'];
  readonly projection: Projection;
  readonly replica: Replica;
  readonly scheduler: Scheduler;
  readonly expecting: Pick<ExpectingSuccess, 'lookFirst'>;
  /** Other duties, which the leader looks at after each turn. */
  readonly others: readonly OtherDuty[];
  readonly planner: Pick<SchedulePlanner, 'tzdata'>;
  readonly clock: Clock;
  readonly decideEnd: DecideEnd;
  readonly settled: (count: number) => void;
  /** Called for each attempt that was lost. */
  readonly lost: () => void;
  /** Called when claims may be made. */
  readonly begun: () => void;
  readonly failed: (error: Error) => void;
}

interface OtherDuty {
  begin(): void;
  end(): void;
  turned(): void;
}

export class LeaderDuties {
  readonly #options: LeaderDutiesOptions;
  /** A number that rises when this node stops leading, so that work of an earlier term ends. */
  #round = 0;
  /** When to look for lost nodes again. That is not before claims are made, nor while a look is going on. */
  #lookAtMs = Number.POSITIVE_INFINITY;

  constructor(options: LeaderDutiesOptions) {
    this.#options = options;
  }

  begin(): void {
    this.#round += 1;
    for (const other of this.#options.others) other.begin();
    const round = this.#round;
    this.#lead(round).catch((error: Error) => {
      // The node may be stopping, and what was read may be closed already.
      if (this.#round === round) this.#options.failed(error);
    });
  }

  end(): void {
    this.#round += 1;
    this.#lookAtMs = Number.POSITIVE_INFINITY;
    this.#options.scheduler.end();
    for (const other of this.#options.others) other.end();
  }

  async #lead(round: number): Promise<void> {
    const { identity, scheduler, expecting, settled, begun } = this.#options;
    const { nodeId, instance, incarnation } = identity;
    // The other nodes have been asked whether they are there. By the time claims are made, those that live have had
    // time to answer.
    const lookAtMs = this.#options.replica.core.monotonicMs + LOST_LOOKED_FOR_MS;
    while (!(await this.makeKnown(nodeId, instance, incarnation, [...this.#undrained(), ...this.#nothingPlanned()]))) {
      if (this.#round !== round) return;
      // Another node was about to take over. If that fails, this node goes on leading and has to do all this.
      await new Promise<void>((resolve) => this.#options.clock.setTimer(PLAN_B_LOOK_MS, resolve));
    }
    // Counting begins before the first claim is read, because other nodes report results in the meantime.
    scheduler.count();
    const over = await this.#adoptClaims(round);
    const count =
      over.length === 0 ? 0 : await this.#settleLost(round, (holder) => scheduler.senders.isOver(holder), over);
    if (count > 0) settled(count);
    if (this.#round !== round) return;
    await expecting.lookFirst();
    if (this.#round !== round) return;
    scheduler.begin();
    this.#lookAtMs = lookAtMs;
    begun();
  }

  /** Makes the start of a node known, so that it may get claims. Returns false if this node cannot commit that. */
  async makeKnown(
    nodeId: string,
    instance: string,
    incarnation: number,
    along: readonly TaskEvent[] = [],
  ): Promise<boolean> {
    const outcome = await proposed(this.#options.replica, {
      requires: [{ type: 'incarnation-is-new', nodeId, instance, incarnation }],
      events: [
        { type: 'NodeStarted', nodeId, instance, incarnation, ...(this.#keepsHistory ? { isRecorded: true } : {}) },
        ...along,
      ],
      by: `node:${nodeId}`,
    });
    return outcome.kind === 'applied' || outcome.kind === 'not-applied';
  }

  /** Members of the released version do not know the history. */
  get #keepsHistory(): boolean {
    return featureLevelOf(this.#options.replica.core.configuration) >= HISTORY_LEVEL;
  }

  /**
   * A cluster that was made from the state of another one may still have nodes marked as drained. If its only node were
   * one of them, nothing would ever be sent. This happens in one entry with the node's first start, so that later
   * drains stay.
   */
  #undrained(): readonly TaskEvent[] {
    const { identity, projection } = this.#options;
    const { nodes, drained = [] } = projection.entities.meta();
    const started = nodes[identity.nodeId]?.incarnation ?? 0;
    if (identity.aloneFrom === undefined || started >= identity.aloneFrom) return [];
    return drained.map((nodeId) => ({ type: 'NodeUndrained', nodeId }));
  }

  /** Where there are no tasks yet, none of them can have due times by other rules of time zones. */
  #nothingPlanned(): readonly TaskEvent[] {
    const { projection, replica, planner } = this.#options;
    const { tzdata } = planner;
    const { lastTaskId, tzdata: known } = projection.entities.meta();
    if (lastTaskId !== '0' || known === tzdata || featureLevelOf(replica.core.configuration) < CLOCK_JUMPS_LEVEL)
      return [];
    return [{ type: 'TasksLookedThrough', tzdata, setBackToMs: null }];
  }

  #settleLost(round: number, isLost: (holder: ClaimHolder) => boolean, among?: readonly RunRef[]): Promise<number> {
    const options = {
      ...this.#options,
      // A node that does not lead hears nobody, and cannot tell who is lost.
      isLost: (holder: ClaimHolder) => this.#round === round && isLost(holder),
    };
    return settleLostClaims(options, among && groupsOf(among));
  }

  /**
   * Counts all open claims. Returns those of starts that are over, which are settled next. If that is refused because
   * another node is about to take over, the search for lost nodes finds them later.
   */
  async #adoptClaims(round: number): Promise<readonly RunRef[]> {
    const { projection, scheduler } = this.#options;
    const over: RunRef[] = [];
    for await (const claims of openClaims(projection)) {
      if (this.#round !== round) return [];
      await projection.load(
        claims.flatMap(({ taskId, run }) => refsOfRun(taskId, run)),
        false,
      );
      for (const { taskId, run } of claims) {
        // Large rows may have pushed this one out of memory again.
        const isThere = projection.findMissing(refsOfRun(taskId, run)).length === 0;
        const task = isThere ? projection.entities.task(taskId) : await projection.readTask(taskId);
        const execution = isThere
          ? projection.entities.execution(taskId, run)
          : await projection.readExecution(taskId, run);
        if (this.#round !== round) return [];
        const held = execution?.attempts.at(-1);
        if (task === undefined || execution === undefined || held === undefined) continue;
        if (!hasOpenAttempt(execution) && execution.state !== 'running') continue;
        scheduler.adopt(task, execution);
        // The target works on it, whatever has become of the node.
        if (execution.state === 'running') continue;
        if (scheduler.senders.isOver(held) || isFromEarlierIncarnation(held, projection.entities.meta()))
          over.push({ taskId, run });
      }
    }
    return over;
  }

  /**
   * Gives the claims of lost nodes to other nodes. A leader has at least one turn with each heartbeat, so this needs no
   * timer that would wake an idle node.
   */
  turned(): void {
    const { replica, scheduler, others, settled, failed } = this.#options;
    for (const other of others) other.turned();
    if (replica.core.monotonicMs < this.#lookAtMs) return;
    // Judges each start of a node by itself. A node that restarts quickly was never silent, but does not send what its
    // earlier start had (known bug 33).
    const isLost = (holder: ClaimHolder): boolean => scheduler.senders.isLost(holder);
    if (!scheduler.holders.some(isLost)) {
      this.#lookLater();
      return;
    }
    this.#lookAtMs = Number.POSITIVE_INFINITY;
    const round = this.#round;
    this.#settleLost(round, isLost).then((count) => {
      if (count > 0) settled(count);
      if (this.#round === round) this.#lookLater();
    }, failed);
  }

  #lookLater(): void {
    this.#lookAtMs = this.#options.replica.core.monotonicMs + LOST_LOOKED_FOR_MS;
  }
}

export interface SettlingOptions {
  readonly projection: Projection;
  readonly replica: Replica;
  readonly decideEnd: DecideEnd;
  /** Whether the node has ended or restarted since it got the claim, and so will never report on it. */
  readonly isLost: (holder: ClaimHolder) => boolean;
  readonly lost: () => void;
}

/**
 * Settles the claims of nodes and starts that are gone: another node makes the next attempt, or the outcome is unknown
 * if the task may be sent only once. No node ever sends the claim of another start (I6). Returns how many were settled.
 */
async function settleLostClaims(
  options: SettlingOptions,
  among: AsyncIterable<readonly RunRef[]> | Iterable<readonly RunRef[]> = openClaims(options.projection),
): Promise<number> {
  const { projection } = options;
  let settled = 0;
  for await (const claims of among) {
    await projection.load(claims.flatMap(({ taskId, run }) => refsOfRun(taskId, run)));
    const outcomes = await settleAmong(claims, options);
    if (outcomes === null) return settled;
    settled += outcomes;
  }
  return settled;
}

/**
 * Returns open claims in groups that fit into memory. It reads larger pages, because each page has to search everything
 * that is not flushed yet.
 */
async function* openClaims(projection: Projection): AsyncGenerator<readonly RunRef[]> {
  for (let after: RunRef | null = null; ; ) {
    const page: readonly RunRef[] = await projection.openClaims(after, OPEN_CLAIMS_PAGE);
    yield* groupsOf(page);
    after = page.at(-1) ?? null;
    if (page.length < OPEN_CLAIMS_PAGE) return;
  }
}

function* groupsOf(claims: readonly RunRef[]): Generator<readonly RunRef[]> {
  for (let at = 0; at < claims.length; at += SETTLE_BATCH) yield claims.slice(at, at + SETTLE_BATCH);
}

/** Returns null if this node cannot decide anything any more. */
async function settleAmong(claims: readonly RunRef[], options: SettlingOptions): Promise<number | null> {
  const { projection, replica, decideEnd, isLost, lost } = options;
  const pairs = claims.flatMap(({ taskId, run }): readonly LogDecision[] => {
    // If it is not in memory any more, the next look finds it.
    if (projection.findMissing(refsOfRun(taskId, run)).length > 0) return [];
    const task = projection.entities.task(taskId);
    const execution = projection.entities.execution(taskId, run);
    const held = execution?.attempts.at(-1);
    if (task === undefined || held === undefined || !hasOpenAttempt(execution)) return [];
    if (!isLost(held) && !isFromEarlierIncarnation(held, projection.entities.meta())) return [];
    return decideEnd(task, execution, { kind: 'lost' });
  });
  const outcomes = await Promise.all(pairs.map((pair) => proposed(replica, pair)));
  if (outcomes.some(({ kind }) => kind === 'refused' || kind === 'unknown')) return null;
  const applied = outcomes.filter(({ kind }) => kind === 'applied').length;
  for (let count = 0; count < applied; count += 1) lost();
  return applied;
}
