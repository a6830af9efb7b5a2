import type { AttemptRef, TaskEvent } from '../../../../src/tasks/evolve/event.ts';
import type { TaskDefinition, TaskId } from '../../../../src/tasks/task.ts';
import { assertRule } from '../../checks/rule.ts';
import type { LeaseChecker } from '../lease-checker.ts';
import type { NodeWorld } from '../node-world.ts';

interface Claim extends AttemptRef {
  readonly definition: TaskDefinition;
  readonly term: number;
}

/** Checks Q13 against the committed log: a job is claimed only while fewer jobs of its group run than its limit. */
export class GroupChecker {
  readonly counts = { groupWaits: 0, groupRetries: 0, groupSnoozes: 0, groupExpiredLeases: 0, groupInheritedClaims: 0 };
  readonly #world: NodeWorld;
  readonly #leases: LeaseChecker;
  readonly #definitions = new Map<TaskId, TaskDefinition>();
  readonly #open = new Map<TaskId, Claim>();

  constructor(world: NodeWorld, leases: LeaseChecker) {
    this.#world = world;
    this.#leases = leases;
    const writtenAtMs = new Map<string, number>();
    world.onWritten = (_host, entries) => {
      for (const id of entries.map(({ index, term }) => `${index}@${term}`))
        if (!writtenAtMs.has(id)) writtenAtMs.set(id, world.nowMs);
    };
    world.onEntryCommitted = ({ index, term }, { pairs }, results) => {
      const events = pairs.flatMap((decision, at) => (results[at]?.applied === true ? decision.events : []));
      for (const event of events) this.#apply(event, term, writtenAtMs.get(`${index}@${term}`) ?? 0);
    };
  }

  #apply(event: TaskEvent, term: number, decidedAtMs: number): void {
    if (event.type === 'TaskCreated' || event.type === 'TaskUpdated')
      this.#definitions.set(event.taskId, event.definition);
    const definition = 'taskId' in event ? this.#definitions.get(event.taskId) : undefined;
    if (definition?.groupConcurrency === undefined) return;
    switch (event.type) {
      case 'ExecutionClaimed':
      case 'AttemptClaimed': {
        const { taskId, run, attempt, waits = [] } = event;
        if (waits.some(([reason]) => reason === 'limit_concurrency')) this.counts.groupWaits += 1;
        this.#onClaim({ taskId, run, attempt, definition, term }, definition.groupConcurrency, decidedAtMs);
        return;
      }
      case 'AttemptFailed':
        this.counts[event.error === 'job_silent' ? 'groupExpiredLeases' : 'groupRetries'] += 1;
        this.#end(event.taskId, term);
        return;
      case 'AttemptWithheld':
        if (this.#world.committed.execution(event.taskId, event.run)?.attempts.at(-1)?.deferred === 'snoozed')
          this.counts.groupSnoozes += 1;
        this.#end(event.taskId, term);
        return;
      case 'AttemptLost':
      case 'ExecutionSucceeded':
      case 'ExecutionFailed':
      case 'ExecutionDoubted':
      case 'TaskCancelled':
        this.#end(event.taskId, term);
        return;
      default:
        return;
    }
  }

  #onClaim(claim: Claim, limit: number, decidedAtMs: number): void {
    const { name, group } = claim.definition;
    const holders = [...this.#open.values()]
      .filter(({ definition }) => definition.name === name && definition.group === group)
      // A job stops counting when its worker reports it, before the result is committed (Q12).
      .filter((other) => (this.#leases.reportOf(other)?.atMs ?? Infinity) > decidedAtMs)
      .map(({ taskId }) => taskId);
    assertRule(
      holders.length < limit,
      'Group Concurrency',
      () => `${claim.taskId} has the limit ${limit}, and is claimed beside ${holders.join(' and ')}`,
    );
    this.#open.set(claim.taskId, claim);
  }

  #end(taskId: TaskId, term: number): void {
    if ((this.#open.get(taskId)?.term ?? term) < term) this.counts.groupInheritedClaims += 1;
    this.#open.delete(taskId);
  }
}
