/**
 * Plays a scenario in one world, through the HTTP API. A `Variation` is what a law does differently in one of its two
 * worlds. Every request has a fixed time whatever the variation, so the worlds agree on task IDs, and thus on jitter.
 */
import assert from 'node:assert/strict';
import type { Execution, ListedTask, TaskReport } from '../../../src/client/responses.ts';
import { DEAD_LETTER_RETENTION_MS, FINISHED_TASK_RETENTION_MS } from '../../../src/tasks/limits.ts';
import { isExcused } from './exceptions.ts';
import { CALENDARS, DISTANT_DATE, LIMITS } from './fields.ts';
import { CADENCES, DAY_MS, isTaskAction, type Key, type Scenario, type Step } from './scenario.ts';
import {
  type Definition,
  findRefusal,
  isAccepted,
  type Method,
  type Page,
  pathOf,
  type Reply,
  toDate,
  toTimestamp,
} from './world/api.ts';
import { callbackOf } from './world/http-targets.ts';
import { APP, jobFieldsOf } from './world/worker.ts';
import { World } from './world/world.ts';

export interface Variation {
  /** The namespace of the tasks. */
  readonly namespace?: string;
  /** Runs shortly before the midnight at which the scenario starts. The tasks are created a minute after it. */
  readonly prepare?: (play: Play) => Promise<unknown>;
  /** Changes the definition of a task, whenever the history creates or replaces it. */
  readonly define?: (definition: Definition, key: Key) => Definition;
  /** Runs before each step, and once after the last. */
  readonly betweenSteps?: (play: Play) => Promise<unknown>;
  /** Sends the history's writes. */
  readonly write?: (play: Play, method: Method, path: string, body?: object) => Promise<Reply>;
}

/** The time that is reserved for the requests of one hook or step. */
const SLOT_MS = 3_000;
const BOOT_MS = 10_000;
const PREPARATION_MS = 80_000;
/** A step comes this long after a whole minute, so that it does not race with a run that is due. */
const STEP_OFFSET_MS = 20_000;
const MINUTE_MS = 60_000;
/** The length of an interruption, as a multiple of the wait before it. */
export const INTERRUPTION_FACTOR = 2.3;
const BACKFILL_PERIODS = 4;
const LAST_STEP: Step = { action: 'wait', key: 'a', afterPeriods: 1.21 };
const FINAL_PERIODS = 1.13;

export class Play {
  readonly scenario: Scenario;
  readonly world: World;
  readonly keys: readonly Key[];
  readonly cadence: (typeof CADENCES)[Scenario['cadence']];
  readonly startMs: number;
  /** The history's writes, each with its time and its result. */
  readonly writes: string[] = [];
  /** The last accepted PUT of each task, unless a step has changed the task in another way since. */
  readonly definitions = new Map<Key, Definition>();
  readonly #variation: Variation;
  /** The start of the current slot. Requests take time, so the world's clock can be ahead of it. */
  #slotAtMs: number;

  constructor(scenario: Scenario, variation: Variation) {
    this.scenario = scenario;
    this.keys = scenario.b === null ? ['a'] : ['a', 'b'];
    this.cadence = CADENCES[scenario.cadence];
    this.startMs = Date.parse(scenario.startDate);
    this.#variation = variation;
    this.#slotAtMs = this.startMs - BOOT_MS;
    const hasWorker = scenario.a.isJob || scenario.b?.isJob === true;
    this.world = new World({ startMs: this.#slotAtMs, hasWorker, namespace: variation.namespace });
  }

  ask<Body>(method: Method, path: string, body?: object): Promise<Reply<Body>> {
    return this.world.ask(method, path, body);
  }

  /** Returns null if no task has the key. */
  async readTask(key: string): Promise<ListedTask | null> {
    const reply = await this.ask<ListedTask>('GET', pathOf(key));
    return isAccepted(reply) ? reply.json : null;
  }

  /** Whether the task is deleted, or may be at any moment. Two worlds need not agree on which of the two. */
  async isPastRetention(key: string): Promise<boolean> {
    const task = await this.readTask(key);
    const finishedAgoMs = this.world.nowMs - Date.parse(task?.finished_at ?? '');
    return task === null || isExcused('retentionInBackground', finishedAgoMs >= FINISHED_TASK_RETENTION_MS);
  }

  /** Returns the totals of a task's report, or null if it has none. */
  async readReport(key: string): Promise<TaskReport['total'] | null> {
    const task = await this.readTask(key);
    if (task === null) return null;
    const since = toTimestamp(this.startMs - 30 * DAY_MS);
    const { json } = await this.ask<Page<TaskReport>>('GET', `/v1/report?since=${since}&task_id=${task.id}`);
    return json.items[0]?.total ?? null;
  }

  async listNewestRuns(key: string, count: number): Promise<readonly Execution[]> {
    const reply = await this.ask<Page<Execution>>('GET', `${pathOf(key)}/executions?limit=${count}`);
    if (reply.status === 404) return [];
    assert.ok(isAccepted(reply), reply.text);
    return reply.json.items;
  }

  /** Replaces the relative times of `fields.ts` in a value. */
  resolveTimes<Value>(value: Value): Value {
    const text = JSON.stringify(value)
      .replace(/\+([\d.]+)p/g, (_, periods) => toTimestamp(this.startMs + Math.round(periods * this.cadence.periodMs)))
      .replace(/\+(\d+)d/g, (_, days) => toDate(this.startMs + days * DAY_MS));
    return JSON.parse(text);
  }

  async run(): Promise<void> {
    await this.world.start();
    await this.#pass(SLOT_MS);
    for (const [name, limit] of Object.entries(LIMITS))
      await this.ask('POST', '/v1/cluster/set-limit', { name, ...limit });
    for (const [name, days] of Object.entries(CALENDARS))
      await this.ask('PUT', `/v1/calendars/${name}`, this.resolveTimes(days));
    await this.#variation.prepare?.(this);
    await this.#pass(PREPARATION_MS);

    for (const key of this.keys) {
      this.world.targets.behaviours.set(key, this.#planOf(key).target);
      await this.#put(key);
      await this.#pass(SLOT_MS);
    }
    for (const step of [...this.scenario.steps, LAST_STEP]) {
      await this.#passPeriods(step.afterPeriods);
      await this.#variation.betweenSteps?.(this);
      await this.#pass(SLOT_MS);
      await this.#perform(step, this.keys.includes(step.key) ? step.key : 'a');
    }
    await this.#passPeriods(FINAL_PERIODS);
  }

  #planOf(key: Key) {
    return this.scenario[key] ?? assert.fail(`the scenario has no task ${key}`);
  }

  #pass(ms: number): Promise<void> {
    this.#slotAtMs += ms;
    return this.world.passUntil(this.#slotAtMs);
  }

  #passPeriods(periods: number): Promise<void> {
    const nextMinuteMs = Math.ceil((this.#slotAtMs + periods * this.cadence.periodMs) / MINUTE_MS) * MINUTE_MS;
    return this.#pass(nextMinuteMs + STEP_OFFSET_MS - this.#slotAtMs);
  }

  async #write(method: Method, path: string, body?: object): Promise<Reply> {
    const reply = await (this.#variation.write?.(this, method, path, body) ?? this.ask(method, path, body));
    // Two worlds may number the same run differently.
    const route = path.replace(/executions\/\d+/, 'executions/RUN');
    this.writes.push(
      `${method} ${route} at ${toTimestamp(this.#slotAtMs)}: ${isAccepted(reply) ? 'ok' : findRefusal(reply)?.code}`,
    );
    return reply;
  }

  async #put(key: Key): Promise<void> {
    const accepted = await this.#dropRefusedFields(this.#draftDefinition(key), key);
    const definition = this.#variation.define?.(accepted, key) ?? accepted;
    if (isAccepted(await this.#write('PUT', pathOf(key), definition))) this.definitions.set(key, definition);
  }

  #draftDefinition(key: Key): Definition {
    const { fields, isJob } = this.#planOf(key);
    const schedules = { same: this.cadence.schedule, other: this.cadence.other, inherited: undefined };
    const { b } = this.scenario;
    const timing =
      key === 'b' && b !== null ? { schedule: schedules[b.schedule], after: ['a'] } : { schedule: schedules.same };
    // The memory cluster has no signing secret for workers.
    const target = isJob
      ? { ...jobFieldsOf(key, fields.variables === 'all'), signature: undefined }
      : { callback: callbackOf(key), variables: fields.variables ?? 'off' };
    return this.resolveTimes({ ...fields, ...timing, ...target });
  }

  /** Asks the node which of the random fields it refuses, so that the generators need no copy of its rules. */
  async #dropRefusedFields(draft: Definition, key: Key): Promise<Definition> {
    const definition = { ...draft };
    for (;;) {
      const tasks = [{ ...definition, key: 'probe' }];
      const refusal = findRefusal(await this.ask('POST', '/v1/tasks/bulk', { dry_run: true, tasks }));
      if (refusal === undefined) return definition;
      const error = JSON.stringify(refusal.errors ?? refusal);
      const names = Object.keys(this.#planOf(key).fields).filter((name) => name in definition);
      const refused = names.find((name) => error.includes(`/${name}`)) ?? names.find((name) => error.includes(name));
      if (refused === undefined) return definition;
      delete definition[refused];
    }
  }

  async #perform(step: Step, key: Key): Promise<unknown> {
    const path = pathOf(key);
    if (isTaskAction(step) && (await this.isPastRetention(key))) return;
    if (['patch', 'reschedule', 'cancel', 'restore'].includes(step.action)) this.definitions.delete(key);
    switch (step.action) {
      case 'wait':
        return;
      case 'change-target':
        return this.world.targets.behaviours.set(key, step.target);
      case 'patch':
        return this.#write('PATCH', path, this.resolveTimes(step.fields));
      case 'reschedule':
        return this.#write('PATCH', path, { schedule: this.cadence.other });
      case 'put':
        return this.#put(key);
      case 'cancel':
        return this.#write('DELETE', path);
      case 'pause':
      case 'resume':
      case 'skip':
      case 'run':
      case 'restore':
        return this.#write('POST', `${path}/${step.action}`);
      case 'retry':
        // Two worlds need not agree on whether an expired dead letter is deleted yet.
        if (isExcused('retentionInBackground', this.#slotAtMs - this.startMs > DEAD_LETTER_RETENTION_MS)) return;
        return this.#write('POST', '/v1/dead-letters/retry', { filter: { all: true } });
      case 'stop':
        return this.#stopNewestRun(key);
      case 'backfill': {
        const from = toTimestamp(this.#slotAtMs - BACKFILL_PERIODS * this.cadence.periodMs);
        return this.#write('POST', `${path}/backfill`, { from, to: toTimestamp(this.#slotAtMs - 1) });
      }
      case 'add-holiday': {
        const holiday = toDate(this.#slotAtMs + step.afterPeriods * DAY_MS);
        return this.#write('PUT', '/v1/calendars/office', [holiday, DISTANT_DATE]);
      }
      case 'downtime':
        await this.world.kill();
        await this.#passPeriods(INTERRUPTION_FACTOR * step.afterPeriods);
        return this.world.start();
      case 'task-pause':
        return this.#pauseForAWhile(step, (verb) => `/v1/tasks/bulk/${verb}`, { filter: { key } });
      case 'job-pause':
        return this.#pauseForAWhile(step, (verb) => `/v1/cluster/${verb}-jobs`, { app: APP, job: key });
      case 'cluster-pause':
        return this.#pauseForAWhile(step, (verb) => `/v1/cluster/${verb}`);
    }
  }

  async #pauseForAWhile(step: Step, toPath: (verb: string) => string, body?: object): Promise<void> {
    await this.#write('POST', toPath('pause'), body);
    await this.#passPeriods(INTERRUPTION_FACTOR * step.afterPeriods);
    await this.#write('POST', toPath('resume'), body);
  }

  async #stopNewestRun(key: Key): Promise<void> {
    const [newest] = await this.listNewestRuns(key, 1);
    if (newest?.ended_at === null) await this.#write('POST', `${pathOf(key)}/executions/${newest.run}/cancel`);
  }
}
