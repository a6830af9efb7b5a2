import * as fc from 'fast-check';
import { hasOpenAttempt } from '../../src/tasks/execution.ts';
import type { EntryContent } from '../../src/tasks/log/entry.ts';
import { ENTRY_VERSION } from '../../src/tasks/log/entry-version.ts';
import { LAST_POSSIBLE_TASK_ID } from '../../src/tasks/retention/run-conversion.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { encodeTaskKeyRowKey } from '../../src/tasks/task-key.ts';
import { draft, errorOutcome, JOB_ACCEPTED, jobReport, responseOutcome, Scenario } from '../tasks/scenario.ts';

/** Generators of random log histories for projection tests. The production code decides and applies the entries. */

const step = fc.record({
  afterMs: fc.oneof(fc.integer({ min: 0, max: 90_000 }), fc.constant(0), fc.constant(200)),
  task: fc.nat(5),
  run: fc.nat(3),
  what: fc.constantFrom(
    ...(['create', 'create', 'claim', 'claim', 'claim', 'retry', 'succeed', 'succeed', 'fail', 'fail'] as const),
    ...(['lose', 'withhold', 'cut-off', 'gone', 'pause', 'resume', 'cancel', 'run', 'run', 'rename'] as const),
    ...(['accept', 'accept', 'hear', 'done', 'silent'] as const),
    ...(['reschedule', 'put-off', 'restart', 'prune', 'remove', 'expire', 'nothing'] as const),
    ...(['compact', 'compact', 'create-before-upgrade', 'retention'] as const),
  ),
});
export type HistoryStep = typeof step extends fc.Arbitrary<infer T> ? T : never;
export const historySteps = (maxLength: number): fc.Arbitrary<HistoryStep[]> =>
  fc.array(step, { maxLength, size: 'max' });

const NAMES = ['Nightly backup', 'nightly report', 'ÄRGER 100%', 'a_b', null, 'x%y'];
const TAGS: readonly (readonly string[])[] = [['ops', 'db'], ['ops'], [], ['100%'], ['db'], ['ops', 'ops']];
const KEYS = [null, 'nightly', 'Ärger 100%', null, 'nightly', null];
const HISTORIES = [{ runs: 1 }, null, { ageMs: 60_000 }, { runs: 2, ageMs: 600_000 }, { runs: 1 }];
const SCHEDULES = ['* * * * * *', '* * * * *', '@every 7s', 'once', '*/5 * * * *', '@hourly'];

/**
 * A scenario driven by random steps. The senders are nodes n1 to n3, each in its latest incarnation or in one that
 * never started.
 */
class History extends Scenario {
  readonly incarnations = new Map<string, number>();
  readonly ids: TaskId[] = [];

  play({ afterMs, task, run: nth, what }: HistoryStep): void {
    this.after(afterMs);
    this.sender.nodeId = `n${(this.entries.length % 3) + 1}`;
    this.sender.incarnation = this.incarnations.get(this.sender.nodeId) ?? 1;
    // Claims from before entry version 3 do not name the instance.
    if (this.entries.length % 2 === 0) delete this.sender.instance;
    else this.sender.instance = `i-${this.sender.nodeId}`;
    this.taskId = this.ids[task % Math.max(1, this.ids.length)] ?? this.taskId;
    const current = this.state.task(this.taskId);
    if (what === 'create' || current === undefined) {
      this.createOne(task);
      return;
    }
    const run = current.openRuns[nth % Math.max(1, current.openRuns.length)];
    const open = run !== undefined && hasOpenAttempt(this.run(run)) ? run : undefined;
    const job = run !== undefined && this.run(run).state === 'running' ? run : undefined;
    const decision = { by: 'test', requires: [{ type: 'task-exists', taskId: this.taskId }] } as const;
    const ofTask = [...this.state.executions.values()].filter(({ taskId }) => taskId === this.taskId);
    switch (what) {
      case 'claim':
        this.claim();
        break;
      case 'retry':
        if (run !== undefined && this.run(run).state === 'waiting') {
          this.at(Math.max(this.nowMs, this.run(run).nextAttemptAtMs ?? 0)).claimAttempt(run);
        }
        break;
      case 'succeed':
        if (open !== undefined) this.outcome(open, responseOutcome(200));
        break;
      case 'fail':
        if (open !== undefined) this.outcome(open, responseOutcome(500));
        break;
      case 'accept':
        if (open !== undefined) this.outcome(open, JOB_ACCEPTED);
        break;
      case 'hear':
      case 'done':
        if (job !== undefined) this.job(job, jobReport(what === 'hear' ? 'running' : 'succeeded', `message ${nth}`));
        break;
      case 'silent':
        if (job !== undefined) this.job(job, { kind: 'silent' });
        break;
      case 'gone':
        if (open !== undefined) this.outcome(open, responseOutcome(410));
        break;
      case 'lose':
        if (open !== undefined) this.outcome(open, { kind: 'lost' });
        break;
      case 'withhold':
        if (open !== undefined) this.outcome(open, { kind: 'withheld', changed: true });
        break;
      case 'cut-off':
        if (open !== undefined) this.outcome(open, errorOutcome(true));
        break;
      case 'pause':
        this.when({ type: 'PauseTask', version: null });
        break;
      case 'resume':
        this.when({ type: 'ResumeTask', version: null });
        break;
      case 'cancel':
        this.when({ type: 'CancelTask', version: null });
        break;
      case 'run':
        this.when({ type: 'RunTask', version: null });
        break;
      case 'rename':
        this.when({
          type: 'UpdateTask',
          version: null,
          changes: {
            name: NAMES[nth] ?? null,
            tags: TAGS[(nth + 1) % TAGS.length] ?? [],
            key: KEYS[(nth + 1) % 3] ?? null,
            history: HISTORIES[nth] ?? null,
          },
        });
        break;
      case 'reschedule':
        this.when({ type: 'UpdateTask', version: null, changes: { schedule: '*/2 * * * *' } });
        break;
      case 'put-off': {
        const untilMs = this.nowMs + 30_000;
        const { taskId } = this;
        if (run === undefined || this.run(run).state !== 'waiting')
          this.apply({ ...decision, events: [{ type: 'RunPutOff', taskId, untilMs }] });
        else {
          const attempt = this.run(run).attempts.length + 1;
          const requires = [{ type: 'attempt-due', taskId, run, attempt }] as const;
          this.apply({ by: 'schedule', requires, events: [{ type: 'RunPutOff', taskId, run, untilMs }] });
        }
        break;
      }
      case 'restart': {
        const { nodeId, incarnation } = this.sender;
        const next = incarnation + 1;
        this.incarnations.set(nodeId, next);
        this.apply({
          requires: [],
          events: [{ type: 'NodeStarted', nodeId, instance: `i-${nodeId}`, incarnation: next }],
          by: `node:${nodeId}`,
        });
        break;
      }
      case 'prune': {
        const ended = ofTask.filter(({ endedAtMs }) => endedAtMs !== null).map((execution) => execution.run);
        const runs = ended.slice(0, nth + 1);
        this.apply({
          ...decision,
          events: [{ type: 'HistoryPruned', taskId: this.taskId, runs, throughRun: runs.at(-1) ?? 0 }],
        });
        break;
      }
      case 'remove':
        if (current.finishedAtMs === null) break;
        this.apply({
          requires: [{ type: 'task-finished', taskId: this.taskId }],
          events: [{ type: 'TaskRemoved', taskId: this.taskId, runs: ofTask.map((execution) => execution.run) }],
          by: 'retention',
        });
        break;
      case 'expire': {
        const keys = [...this.state.keys.keys()].filter((key) => !key.startsWith(encodeTaskKeyRowKey(''))).slice(0, 2);
        this.apply({ requires: [], events: [{ type: 'IdempotencyKeysExpired', keys }], by: 'retention' });
        break;
      }
      case 'compact': {
        const throughTaskId = nth === 3 ? LAST_POSSIBLE_TASK_ID : this.taskId;
        this.apply({ requires: [], events: [{ type: 'RunsConverted', throughTaskId }], by: 'retention' });
        break;
      }
      case 'retention':
        this.apply({ requires: [], events: [{ type: 'RetentionSet', changes: { runs: nth || null } }], by: 'test' });
        break;
      case 'create-before-upgrade':
        // Entry version 9 stores a task key in another form.
        this.version = 9;
        this.createOne(task);
        this.version = ENTRY_VERSION;
        break;
      case 'nothing':
        this.apply();
    }
  }

  createOne(nth: number): void {
    const schedule = SCHEDULES[nth] ?? '';
    this.when({
      type: 'CreateTask',
      draft: draft({
        schedule: schedule === 'once' ? new Date(this.nowMs + 5_000).toISOString() : schedule,
        name: NAMES[nth] ?? null,
        tags: TAGS[nth] ?? [],
        key: KEYS[nth] ?? null,
        history: HISTORIES[nth] ?? null,
        ...(nth % 2 === 0 ? {} : { namespace: 'mail' }),
        delivery:
          nth === 1 || (schedule === 'once' && this.entries.length % 2 === 0) ? 'at_most_once' : 'at_least_once',
        retry: { attempts: 2, backoffMs: 100, backoffMaxMs: 500 },
      }),
      idempotency: nth % 2 === 0 ? { key: `key ${nth} ${this.entries.length % 4}`, fingerprint: `f${nth}` } : null,
    });
    if (!this.ids.includes(this.taskId)) this.ids.push(this.taskId);
  }
}

export function historyOf(steps: readonly HistoryStep[]): readonly EntryContent[] {
  const history = new History();
  for (const historyStep of steps) history.play(historyStep);
  return history.entries;
}

/** Draws the same history in every run. So any test may call it, and it bypasses the guard of `randomizedTest`. */
export async function drawHistory(numRuns: number, seed: number): Promise<readonly EntryContent[]> {
  const steps = await fc.sample(historySteps(1), { numRuns, seed, noGlobalPlugins: true });
  return historyOf(steps.flat());
}
