import type { Random } from '../../../../src/sim/random.ts';
import type { Command, PutTask, TaskChanges } from '../../../../src/tasks/decide/command.ts';
import { buildOccurrenceHistory } from '../../../../src/tasks/ledger/ledger-history.ts';
import { findLastReplanMs } from '../../../../src/tasks/occurrences/backfill.ts';
import { scanBackfillDueTimes } from '../../../../src/tasks/occurrences/backfill-times.ts';
import type { TaskDefinition } from '../../../../src/tasks/task.ts';
import type { NodeWorld } from '../node-world.ts';
import { buildCreateTask } from '../random-actor.ts';
import type { ResponseKind } from '../simulated-target.ts';
import type { FeatureWorkload } from './feature-workload.ts';
import {
  inheritsSchedule,
  isDeadLetter,
  isOpen,
  listRuns,
  listRunsOfTime,
  listTimesIn,
  type ModelTask,
  type TaskModel,
} from './task-model.ts';
import type { Tempo } from './tempos.ts';

/** Simulates users who link tasks, edit and repair them, and the targets of these tasks. */

const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];
const MISFIRES = ['skip', 'latest', 'all'] as const;
const OVERLAPS = ['allow', 'allow', 'skip', 'queue', 'replace'] as const;
const ALERT_URLS = [
  'http://alerts-1.test/',
  'http://alerts-1.test/',
  'http://alerts-2.test/',
  'http://alerts-3.test/',
  null,
];
/** With null, each response is drawn at random. */
const BEHAVIOURS: readonly (ResponseKind | null)[] = ['good', 'good', 'good', 'bad', 'late', null];
const BACKFILL_RUNS_MAX = 4;

const ACTIONS = [
  ...['put', 'put', 'link', 'link', 'unlink', 'cycle', 'rename', 'cancel'],
  ...['reschedule', 'reschedule', 'race', 'policies', 'pause', 'resume', 'resume'],
  ...['run', 'run', 'retry', 'retry', 'retry all', 'stop', 'skip', 'backfill', 'target', 'target'],
] as const;
const FEATURE_ACTIONS = ['restrict', 'restrict', 'limit', 'limit'] as const;
type Action = (typeof ACTIONS | typeof FEATURE_ACTIONS)[number];

export class LinkWorkload {
  readonly counts = { commands: 0, refusals: 0, refusedCycles: 0 };
  /** The guarantee of all tasks. Only `at_most_once` lets a run end as `unknown`. */
  delivery: TaskDefinition['delivery'] = 'at_least_once';
  readonly #world: NodeWorld;
  readonly #model: TaskModel;
  readonly #random: Random;
  readonly #tempo: Tempo;
  readonly #features: FeatureWorkload | null;
  /** Each run has only some of the actions, so that the rarer ones are not always hidden by the others. */
  readonly #actions: readonly Action[];
  readonly #behaviours = new Map<string, ResponseKind | null>();

  constructor(world: NodeWorld, model: TaskModel, random: Random, tempo: Tempo, features: FeatureWorkload | null) {
    this.#world = world;
    this.#model = model;
    this.#random = random;
    this.#tempo = tempo;
    this.#features = features;
    const actions = features === null ? ACTIONS : [...ACTIONS, ...FEATURE_ACTIONS];
    this.#actions = actions.filter((action) => action === 'resume' || random.chance(0.5));
    world.target.responseKindOf = (url) => (this.#behaviours.has(url) ? (this.#behaviours.get(url) ?? null) : 'good');
  }

  /** Creates the first free key, after some of the existing tasks. Returns false if no key is free. */
  createNext(): boolean {
    const key = KEYS.find((one) => this.#model.holderOf(one) === undefined);
    if (key !== undefined)
      this.#submit('put', this.#buildPut(key, this.#model.live.length > 0 && this.#random.chance(0.9)));
    return key !== undefined;
  }

  /** Makes some targets fail or respond late. */
  varyTargets(): void {
    for (const { definition } of this.#model.live)
      this.#behaviours.set(definition.callback.url, this.#random.pick(BEHAVIOURS));
  }

  /** Makes a task fail, or pauses it, until a user happens to repair it. */
  breakChain(): void {
    const named = this.#model.live.flatMap(({ definition }) => definition.after ?? []);
    const task = named.length === 0 ? undefined : this.#model.holderOf(this.#random.pick(named));
    if (task === undefined) return;
    if (this.#random.chance(0.5)) this.#behaviours.set(task.definition.callback.url, 'bad');
    else this.#submit('pause', { type: 'PauseTask', taskId: task.taskId, version: null });
  }

  act(): void {
    const random = this.#random;
    const { live } = this.#model;
    if (live.length === 0 || (live.length < KEYS.length && random.chance(0.4))) this.createNext();
    else {
      const action = random.pick(this.#actions);
      for (const command of this.#buildCommands(action, random.pick(live))) this.#submit(action, command);
    }
  }

  /** Several commands are concurrent. */
  #buildCommands(action: Action, task: ModelTask): readonly Command[] {
    const random = this.#random;
    const target = { taskId: task.taskId, version: null };
    const { key = 'a', after = [], callback } = task.definition;
    const other = random.pick(this.#model.live);
    switch (action) {
      case 'put':
        return [this.#buildPut(random.pick(KEYS), random.chance(0.7))];
      case 'link':
        return [update(task, { after: this.#drawAfter(), ...(random.chance(0.5) && this.#inheritSchedule()) })];
      case 'unlink':
        return [update(task, { after: null, ...(inheritsSchedule(task) && { schedule: this.#drawSchedule() }) })];
      case 'cycle':
        return [update(task, { after: [other.definition.key ?? key] }), update(other, { after: [key] })];
      case 'rename':
        return [update(task, { key: random.pick(KEYS) })];
      case 'cancel':
        return [{ type: 'CancelTask', ...target }];
      case 'reschedule':
        return [update(this.#findRoot(task), { schedule: this.#drawSchedule() })];
      case 'race': {
        const put = this.#buildPut(key, false);
        const inheriting = { ...put, draft: { ...put.draft, after, ...this.#inheritSchedule(), key } };
        return after.length === 0 ? [] : [update(this.#findRoot(task), { schedule: this.#drawSchedule() }), inheriting];
      }
      case 'policies':
        return [update(task, { overlap: random.pick(OVERLAPS), misfire: random.pick(MISFIRES) })];
      case 'restrict': {
        const root = this.#findRoot(task);
        return [update(root, this.#features?.drawRestrictions(root.definition.schedule.format) ?? {})];
      }
      case 'limit':
        return [update(task, this.#features?.drawPolicies() ?? {})];
      case 'pause':
        return [{ type: 'PauseTask', ...target }];
      case 'resume': {
        const { taskId } = this.#model.live.find(({ state }) => state === 'paused') ?? task;
        return [{ type: 'ResumeTask', taskId, version: null }];
      }
      case 'run':
        return [{ type: 'RunTask', ...target, ...(random.chance(0.3) && { own: { body: '1' } }) }];
      case 'retry': {
        const state = random.pick(['failed', 'failed', 'gated']);
        const candidates = this.#model.live.flatMap((one) => {
          const { run } = listRuns(one).findLast((candidate) => candidate.state === state) ?? {};
          return run === undefined ? [] : { type: 'RetryRun' as const, taskId: one.taskId, version: null, run };
        });
        return candidates.length === 0 ? [] : [random.pick(candidates)];
      }
      case 'retry all':
        return [{ type: 'RetryWaiting', ...target }];
      case 'stop': {
        const open = listRuns(task).filter(isOpen);
        return open.length === 0 ? [] : [{ type: 'CancelRun', ...target, run: random.pick(open).run }];
      }
      case 'skip':
        return inheritsSchedule(task) ? [] : [{ type: 'SkipRun', ...target, dueAtMs: task.nextAtMs ?? 0 }];
      case 'backfill':
        return [this.#findRoot(task), task].flatMap((one) => (random.chance(0.7) ? this.#buildBackfill(one) : []));
      case 'target':
        this.#behaviours.set(callback.url, random.pick(BEHAVIOURS));
        return [];
    }
  }

  /** Returns the task whose schedule this one inherits, directly or not. */
  #findRoot(task: ModelTask): ModelTask {
    const source = inheritsSchedule(task) ? this.#model.holderOf(task.definition.after?.[0]) : undefined;
    return source === undefined ? task : this.#findRoot(source);
  }

  #inheritSchedule(): TaskChanges {
    return { schedule: '@after', ...this.#features?.drawRestrictions('@after') };
  }

  #drawSchedule(): string {
    return this.#random.pick(this.#tempo.schedules);
  }

  /** The keys may be missing or form a cycle, and the leader must then refuse them. */
  #drawAfter(): readonly string[] {
    const live = this.#model.live.flatMap(({ definition }) => definition.key ?? []);
    const draw = (): string => this.#random.pick(this.#random.chance(0.95) ? live : KEYS);
    return [...new Set(Array.from({ length: this.#random.pick([1, 1, 2, 3]) }, draw))];
  }

  #buildPut(key: string, isLinked: boolean): PutTask {
    const random = this.#random;
    const alertUrl = random.pick(ALERT_URLS);
    const { draft } = buildCreateTask(
      key,
      isLinked && random.chance(this.#tempo.inheritingShare) ? '@after' : this.#drawSchedule(),
      {
        callback: { url: `http://target-${key}.test/`, method: 'POST', headers: {}, body: '0' },
        retry: { attempts: random.pick([1, 2]), backoffMs: 300, backoffMaxMs: 1_000 },
        misfire: random.pick(MISFIRES),
        overlap: random.pick(OVERLAPS),
        delivery: this.delivery,
        ...(isLinked && { after: this.#drawAfter() }),
        ...(alertUrl !== null && { onFailure: { url: alertUrl } }),
      },
    );
    const features = {
      ...this.#features?.drawRestrictions(draft.schedule),
      ...this.#features?.drawPolicies(),
      ...this.#features?.drawJob(key, draft.callback),
    };
    return { type: 'PutTask', draft: { ...draft, ...features, key }, version: null };
  }

  /** Unlike the HTTP API, it also requests the times that cannot start. */
  #buildBackfill(modelTask: ModelTask): readonly Command[] {
    const { taskId, runs } = modelTask;
    const { committed, nowMs } = this.#world;
    const task = committed.task(taskId);
    if (task === undefined) return [];
    const newest = [...runs.keys()].reverse().flatMap((run) => committed.execution(taskId, run) ?? []);
    const fromMs = newest[BACKFILL_RUNS_MAX]?.scheduledAtMs ?? task.createdAtMs;
    const { planner } = this.#model;
    const history = buildOccurrenceHistory(task, committed.ledgerPages(task), newest, { nowMs, planner });
    const context = { nowMs, planner, history, limit: BACKFILL_RUNS_MAX };
    const { spans, count } = scanBackfillDueTimes(task, newest, { fromMs, toMs: nowMs, again: true }, context);
    const dead = listTimesIn(modelTask, spans).flatMap((atMs) => listRunsOfTime(modelTask, atMs).filter(isDeadLetter));
    const replaces = dead.map(({ run }) => run);
    const scanned = {
      spans,
      replaces,
      runCount: task.runCount,
      replannedAtMs: findLastReplanMs(task),
      scannedVersion: task.version,
    };
    return count === 0
      ? []
      : [{ type: 'BackfillTask', taskId, version: null, sinceMs: fromMs, ...scanned, again: true }];
  }

  #submit(action: Action, command: Command): void {
    const running = this.#world.hosts.filter(({ process, isPaused }) => process !== null && !isPaused);
    if (running.length === 0) return;
    const host = this.#random.pick(running);
    this.counts.commands += 1;
    // The checkers identify a forced run and the conflicts of one request by this name.
    const by = `${action.replace(' ', '_')}-${this.counts.commands}`;
    host.process?.node.submit(command, { by }).then(
      (outcome) => {
        if (outcome.outcome !== 'refused') return;
        this.counts.refusals += 1;
        if (outcome.refusal.message.includes('cycle')) this.counts.refusedCycles += 1;
      },
      (error: unknown) => (this.#world.violation ??= error),
    );
  }
}

const update = ({ taskId }: ModelTask, changes: TaskChanges): Command => ({
  type: 'UpdateTask',
  taskId,
  version: null,
  changes,
});
