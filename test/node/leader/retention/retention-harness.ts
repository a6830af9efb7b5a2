import assert from 'node:assert/strict';
import type { ClusterDisks } from '../../../../src/node/leader/cluster-disks.ts';
import { createRetention } from '../../../../src/node/leader/retention/retention.ts';
import type { ProposalCallback } from '../../../../src/node/replication/proposal-queue.ts';
import type { Replica } from '../../../../src/node/replication/replica.ts';
import type { TaskDraft } from '../../../../src/tasks/decide/command.ts';
import type { StateMeta } from '../../../../src/tasks/entities.ts';
import type { TaskEvent } from '../../../../src/tasks/evolve/event.ts';
import type { LogDecision } from '../../../../src/tasks/log/entry.ts';
import { replayEntries } from '../../../contract/projection.ts';
import { openMemoryProjection } from '../../../sim/memory/memory-projection.ts';
import { responseOutcome, Scenario } from '../../../tasks/scenario.ts';

/** Any size limit is exceeded by far. */
const FULL_DISKS = { getTargetBytes: () => 0, estimateHistory: async (bytes: number) => ({ bytes, tasks: 1 }) };

/** A scenario that the retention services act on. Its hooks commit the writes that race with a service. */
export class RetentionScenario extends Scenario {
  readonly term = new AbortController();
  readonly shutdown = new AbortController();
  isClockReliable = true;
  /** Called once, when a service has listed its tasks and has not read them yet. */
  afterListing: (() => void) | undefined;
  /** Called once for a type of event, when a service has proposed it and it is not in the log yet. */
  readonly beforeCommit = new Map<TaskEvent['type'], () => void>();
  /** The proposals with this type of event end with this outcome. The service must then propose nothing more. */
  failure: { readonly type: TaskEvent['type']; readonly outcome: Parameters<ProposalCallback>[0] } | undefined;

  commit(event: TaskEvent): void {
    this.apply({ requires: [], events: [event], by: 'test' });
  }

  /** Creates a task, by default a one-time task, and ends its first run. */
  runOnce(fields: Partial<TaskDraft> = {}, status = 200): this {
    const schedule = new Date(this.nowMs + 1_000).toISOString();
    this.create({ schedule, retry: { attempts: 1, backoffMs: 100, backoffMaxMs: 100 }, ...fields });
    assert.ok(this.after(1_000).claim());
    this.outcome(1, responseOutcome(status));
    return this;
  }

  runManually(status = 200): void {
    assert.equal(this.when({ type: 'RunTask', version: null }), null);
    assert.ok(this.claimAttempt(this.task.runCount));
    this.outcome(this.task.runCount, responseOutcome(status));
  }

  /** `meta` overrides values that would take too many entries to reach. */
  async runService(name: string, meta: Partial<StateMeta> = {}): Promise<void> {
    const projection = openMemoryProjection();
    let applied = Promise.resolve();
    const catchUp = (): Promise<void> => {
      applied = applied.then(() => replayEntries(projection, this.entries));
      return applied;
    };
    await catchUp();
    projection.entities.putMeta({ ...projection.entities.meta(), ...meta });
    this.apply();
    await catchUp();
    const readTaskSummary = projection.readTaskSummary.bind(projection);
    projection.readTaskSummary = async (taskId) => {
      this.afterListing?.();
      this.afterListing = undefined;
      await catchUp();
      return readTaskSummary(taskId);
    };
    let hasFailed = false;
    const propose = (decision: LogDecision, settle: ProposalCallback): void => {
      assert.ok(!hasFailed, 'the service continued after a failed proposal');
      const { failure } = this;
      if (failure !== undefined && decision.events.some(({ type }) => type === failure.type)) {
        queueMicrotask(() => {
          hasFailed = true;
          settle(failure.outcome);
        });
        return;
      }
      for (const { type } of decision.events) {
        this.beforeCommit.get(type)?.();
        this.beforeCommit.delete(type);
      }
      this.apply(decision);
      void catchUp().then(() => settle({ kind: 'applied', index: this.entries.length }));
    };
    const { services } = createRetention({
      projection,
      replica: { propose } as unknown as Replica,
      disks: FULL_DISKS as unknown as ClusterDisks,
      firstDelayMs: 0,
      stopSignal: this.shutdown.signal,
      isClockReliable: () => this.isClockReliable,
      checkedTimeMs: () => this.nowMs,
    });
    const service = services.find((one) => one.name === name) ?? assert.fail(name);
    await service.run(this.term.signal);
    assert.equal(hasFailed, this.failure !== undefined, 'no proposal failed');
    assert.ok(this.afterListing === undefined && this.beforeCommit.size === 0, 'the race did not happen');
  }
}
