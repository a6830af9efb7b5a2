import type { CallbackRequest } from '../../../src/node/rpc/callback-request.ts';
import { hashToIndex } from '../../../src/schedule/cron/hash-slot.ts';
import { createRandom, type Random } from '../../../src/sim/random.ts';
import type { SentCallback } from '../../harness/memory-cluster.ts';
import { ExemptionCounter, type ExemptionCounts } from '../exemptions.ts';
import { createManualClock, type ManualClock } from '../year/manual-clock.ts';
import { formatTime } from './alert-model.ts';
import { checkReport, type ReportDay } from './check-report.ts';
import { type Shape, selectShape } from './edit-shapes.ts';
import { EditedCluster, LOOK_AHEAD_MS } from './edited-cluster.ts';
import {
  allowsPreclaims,
  type Calendars,
  DAY_MS,
  type Definition,
  isInterval,
  MINUTE_MS,
  toLocalDay,
} from './naive-occurrences.ts';
import { OccurrenceModel } from './occurrence-model.ts';
import {
  CALENDAR_NAMES,
  createRandomDefinition,
  editRandomly,
  normalize,
  pickCalendarDays,
} from './random-definitions.ts';
import type { ObservedRun } from './unfinished-runs.ts';

/**
 * Simulates hours or weeks of production nodes behind their HTTP API. Owners edit schedules, upload calendars, pause,
 * skip and backfill at the worst moments, while targets fail or hang and nodes crash. A model checks every callback,
 * every alert, /v1/missed and the report.
 */

/** No outage begins in this last part of the simulation, so that missed runs are resolved by the end. */
const QUIET_FRACTION = 0.24;
/** The clock runs normally for this long before an event, which is longer than the look-ahead, and after it. */
const BEFORE_MS = 600;
const AFTER_MS = 60;
/** No action starts later in a second, because it could overlap a due time. */
const LAST_ACTION_MS = 800;
/** How late a run may start: normally, and during a failover, which must be shorter than the misfire threshold. */
const DELAY_MAX_MS = 1_000;
const FAILOVER_DELAY_MAX_MS = 10_000;
const SHORT_JUMP_MS = 9_000;
const ALERT_URL = 'http://127.0.0.1:9000/alerts';
/** A `PUT` that changes one of these fields of a completed task may create a new task. */
const SERIES_FIELDS = ['schedule', 'timezone', 'dst', 'starts_at'];

const createCounts = () => ({
  occurrences: 0,
  edits: 0,
  uploads: 0,
  backfills: 0,
  outages: 0,
  failovers: 0,
  alerts: 0,
  'runs on three nodes': 0,
  'callbacks in failovers': 0,
  'runs of intervals': 0,
  'runs of frequent tasks': 0,
  'skipped by overlap': 0,
  'queued by overlap': 0,
  'replaced by overlap': 0,
});

export interface EditsReport {
  readonly violations: readonly string[];
  readonly days: number;
  readonly exemptions: ExemptionCounts;
  readonly counts: Readonly<ReturnType<typeof createCounts>>;
}

type TargetResponse = 'success' | 'error' | 'hang';

interface Owner {
  readonly key: string;
  readonly taskId: string;
  readonly model: OccurrenceModel;
  /** What happened to the task, for the failure message. */
  readonly log: string[];
  /** The definition before the last edit. */
  previous: Definition;
  /** When the nodes have marked its last hanging preclaim as due. */
  markedAtMs: number;
}

interface Moment {
  readonly atMs: number;
  readonly owner: Owner;
}

export const simulateEdits = (seed: number): Promise<EditsReport> => new EditSimulation(seed).run();

class EditSimulation {
  readonly #random: Random;
  readonly #clock: ManualClock;
  readonly #shape: Shape;
  readonly #cluster: EditedCluster;
  readonly #endMs: number;
  readonly #violations: string[] = [];
  readonly #counts = createCounts();
  readonly #exemptions = new ExemptionCounter();
  readonly #responses = new Map<string, TargetResponse>();
  readonly #calledTasks = new Set<string>();
  #owners: Owner[] = [];
  #createdTasks = 0;
  #calendars: Calendars = new Map();
  #previousCalendars: Calendars = new Map();
  #checkedAtMs = 0;
  #backfill: Moment | null = null;

  constructor(seed: number) {
    this.#random = createRandom(seed, 'edits');
    this.#shape = selectShape(seed);
    const { nodeIds, periods, pace } = this.#shape;
    const startMs = this.#random.pick(pace.startsMs);
    this.#endMs = startMs + periods * pace.periodMs;
    this.#clock = createManualClock(startMs);
    this.#cluster = new EditedCluster(seed, nodeIds, this.#clock, {
      statusOf: (request) => (this.#chooseResponse(request) === 'error' ? 400 : 200),
      latencyMsOf: (request) => (this.#chooseResponse(request) === 'hang' ? pace.hangMs : 0),
    });
  }

  /** Alerts, redeliveries and backfills succeed at once. */
  #chooseResponse({ key, url, taskId, executionId }: CallbackRequest): TargetResponse {
    const isPlain = url === ALERT_URL || this.#responses.has(executionId) || this.#backfill !== null;
    const response = this.#responses.get(key) ?? (isPlain ? 'success' : this.#drawResponse(taskId));
    this.#responses.set(key, response).set(executionId, response);
    return response;
  }

  /** The first run of a frequent task hangs, so that even a short simulation reaches its overlap policy. */
  #drawResponse(taskId: string): TargetResponse {
    const { isFrequent, hangChance } = this.#shape.pace;
    const isFirst = !this.#calledTasks.has(taskId);
    this.#calledTasks.add(taskId);
    if ((isFrequent && isFirst) || this.#random.chance(hangChance)) return 'hang';
    return this.#random.chance(0.07) ? 'error' : 'success';
  }

  async run(): Promise<EditsReport> {
    await this.#connect();
    for (const name of CALENDAR_NAMES) await this.#upload(name, []);
    for (;;) {
      await this.#replaceFinishedTasks();
      const { atMs, owner } = this.#pickMoment();
      if (atMs >= this.#endMs) break;
      await this.#advanceTo(atMs);
      do if (this.#owners.includes(owner) && this.#clock.nowMs() % 1_000 < LAST_ACTION_MS) await this.#act(owner);
      while (this.#random.chance(0.3));
    }
    await this.#advanceTo(this.#endMs);
    for (const owner of this.#owners) await this.#retire(owner);
    const { nodeIds, periods, pace } = this.#shape;
    this.#cluster.kill(nodeIds);
    await this.#clock.advance(0);
    const violations = [...this.#cluster.errors, ...this.#violations];
    return {
      violations,
      days: (periods * pace.periodMs) / DAY_MS,
      counts: this.#counts,
      exemptions: this.#exemptions.counts,
    };
  }

  /** Connects to any node, so that a follower may have to forward the requests. */
  async #connect(): Promise<void> {
    await this.#cluster.waitForLeader();
    this.#cluster.connect(this.#random.pick(this.#shape.nodeIds));
  }

  /** Picks the time of the next action, mostly near the next run of one task. */
  #pickMoment(): Moment {
    const random = this.#random;
    const nowMs = this.#clock.nowMs();
    const owner = random.pick(this.#owners);
    const { periodMs } = this.#shape.pace;
    const anyMs = nowMs + random.between(0, periodMs / random.pick([24, 3]));
    const { nominalMs, plannedMs, dueMs } = owner.model.list('pending')[0] ?? { nominalMs: 0, plannedMs: 0, dueMs: 0 };
    const atMs = random.pick([
      dueMs - 1, // In the look-ahead.
      dueMs + random.pick([0, 5_000, random.between(0, this.#shape.pace.hangMs)]),
      random.between(plannedMs, dueMs),
      random.between(nominalMs, dueMs),
      Math.min(nominalMs, dueMs) - random.between(0, periodMs),
    ]);
    const chosenMs = atMs > nowMs && atMs < nowMs + 0.7 * periodMs ? atMs : anyMs + 1_000;
    // Due times are whole seconds, so an action in the middle of a second is clearly before or after each of them.
    return { owner, atMs: Math.floor(chosenMs / 1_000) * 1_000 + 600 };
  }

  /** An interval counts from the request, so it is sent on a whole second at which nothing else happens. */
  async #advanceToWholeSecond(): Promise<void> {
    while (this.#clock.nowMs() % 1_000 !== 0) await this.#advanceTo(Math.ceil(this.#clock.nowMs() / 1_000) * 1_000);
  }

  /** Advances to `untilMs`, and stops at each time at which the model expects an event. */
  async #advanceTo(untilMs: number): Promise<void> {
    while (this.#clock.nowMs() < untilMs) {
      const nowMs = this.#clock.nowMs();
      const times = this.#owners.flatMap(({ model }) => [
        model.list('pending')[0]?.dueMs ?? Infinity,
        ...model.alerts.listEventTimes(),
        ...(model.list('overdue').length > 0 ? [(Math.floor(nowMs / (30 * MINUTE_MS)) + 1) * 30 * MINUTE_MS] : []),
      ]);
      const eventMs = Math.min(
        ...[...times, ...this.#owners.map(({ markedAtMs }) => markedAtMs)].filter((atMs) => atMs > nowMs),
      );
      let stopMs = eventMs <= untilMs ? eventMs + AFTER_MS : untilMs;
      // The node needs time for every event before the check.
      for (const atMs of times.toSorted((one, other) => one - other))
        if (atMs > nowMs && atMs <= stopMs) stopMs = Math.max(stopMs, atMs + AFTER_MS);
      const jumpMs = Math.min(eventMs - BEFORE_MS, stopMs - 100) - nowMs;
      if (jumpMs > 0) await this.#jump(jumpMs);
      this.#checkedAtMs = this.#clock.nowMs() - 1;
      await this.#clock.advance(stopMs - this.#clock.nowMs());
      await this.#check();
    }
  }

  /** Skips idle time. To the nodes, a long jump is downtime, so a run that is queued for minutes gets short ones. */
  async #jump(ms: number): Promise<void> {
    const isGradual = this.#shape.pace.isFrequent && this.#owners.some(({ model }) => model.list('queued').length > 0);
    const stepMs = isGradual ? SHORT_JUMP_MS : ms;
    if (stepMs > SHORT_JUMP_MS) for (const { model } of this.#owners) model.disturbQueue();
    for (let leftMs = ms; leftMs > 0; leftMs -= stepMs) await this.#clock.jump(Math.min(leftMs, stepMs));
  }

  /** Passes the requests since the last check to the models, and returns their number. */
  async #check(delayMaxMs = DELAY_MAX_MS): Promise<number> {
    const nowMs = this.#clock.nowMs();
    const sent = this.#cluster.takeCallbacks();
    for (const owner of this.#owners) {
      const { model, taskId } = owner;
      const runs = sent.filter(({ request }) => request.taskId === taskId).map((one) => this.#toRun(owner, one));
      const alerts = sent.flatMap(({ atMs, request }) => {
        const body = request.url === ALERT_URL ? JSON.parse(request.body ?? '') : null;
        if (body?.task.id !== taskId) return [];
        if (body.type !== 'execution.skipped') return [{ atMs, reason: String(body.reason) }];
        model.recordDropAlert(atMs);
        return [];
      });
      for (const { nominalMs, dueMs, atMs, succeedsAtMs } of runs)
        this.#log(
          owner,
          `run ${formatTime(nominalMs)} due ${formatTime(dueMs)}${succeedsAtMs === null ? ' fails' : succeedsAtMs > atMs ? ' hangs' : ''}`,
        );
      for (const { reason } of alerts) this.#log(owner, `alert: ${reason}`);
      this.#counts.alerts += alerts.filter(({ reason }) => reason === 'not_in_time').length;
      if (this.#shape.nodeIds.length > 1) this.#counts['runs on three nodes'] += runs.length;
      if (this.#shape.pace.isFrequent) this.#counts['runs of frequent tasks'] += runs.length;
      if (isInterval(model.definition)) this.#counts['runs of intervals'] += runs.length;
      const backfillAtMs = this.#backfill?.owner === owner ? this.#backfill.atMs : null;
      const hasUnknownDeadline = model.hasUnknownDeadline(nowMs);
      model.checkRuns(runs, { nowMs, delayMaxMs, backfillAtMs });
      model.violations.push(...model.alerts.check(alerts, this.#checkedAtMs, nowMs, hasUnknownDeadline));
      if (model.list('overdue', 'calendar_changed').some(({ isListed }) => !isListed)) await this.#checkMissed(owner);
      this.#collectViolations(owner);
    }
    this.#checkedAtMs = nowMs;
    return sent.length;
  }

  #toRun(owner: Owner, { nodeId, atMs, request }: SentCallback): ObservedRun {
    const { executionId, scheduledAtMs: dueMs, nominalAtMs: nominalMs = dueMs } = request;
    const response = this.#chooseResponse(request);
    if (response === 'hang' && allowsPreclaims(owner.model.definition))
      owner.markedAtMs = Math.floor(atMs / 1_000) * 1_000 + 2_000;
    const succeedsAtMs = response === 'error' ? null : atMs + (response === 'hang' ? this.#shape.pace.hangMs : 0);
    return { executionId, nodeId, nominalMs, dueMs, atMs, succeedsAtMs };
  }

  #log({ log }: Owner, text: string): void {
    log.push(`${formatTime(this.#clock.nowMs())} ${text}`);
  }

  /** Reports the first violation of a task and stops checking it, because later violations are consequences. */
  #collectViolations(owner: Owner): void {
    const [violation] = owner.model.violations;
    if (violation === undefined || !this.#owners.includes(owner)) return;
    const { key, log, model } = owner;
    this.#violations.push(
      [`${violation}; ${key} is ${JSON.stringify(model.definition)}`, ...log.slice(-LOG_LINES)].join('\n    '),
    );
    this.#owners = this.#owners.filter((other) => other !== owner);
  }

  async #checkMissed({ model, taskId }: Owner): Promise<void> {
    const items: MissedJson[] = [];
    for (let cursor: string | null = ''; cursor !== null;) {
      const page: MissedPage | null = await this.#cluster.request(
        'GET',
        `/v1/missed?limit=100${cursor && `&cursor=${cursor}`}`,
      );
      items.push(...(page?.items ?? []));
      cursor = page?.next_cursor ?? null;
    }
    const spans = items
      .filter(({ task }) => task.id === taskId)
      .map(({ from, through, reason }) => ({ fromMs: Date.parse(from), throughMs: Date.parse(through), reason }));
    model.checkMissed(spans, this.#clock.nowMs());
  }

  async #checkReport(owner: Owner): Promise<void> {
    const { key, taskId, model } = owner;
    const nowMs = this.#clock.nowMs();
    const page = await this.#cluster.request<ReportPage>('GET', `/v1/report?since=60d&timezone=UTC&key=${key}`);
    const days = page?.items.find(({ task }) => task.id === taskId)?.days;
    if (days === undefined) model.violations.push('the report omits the task');
    else model.violations.push(...checkReport([...model.occurrences.values()], days, nowMs));
    this.#collectViolations(owner);
  }

  /** Compares the task's records with the model, and deletes the task. */
  async #retire(owner: Owner): Promise<void> {
    await this.#checkMissed(owner);
    await this.#checkReport(owner);
    const { skipped, queued, replaced } = owner.model.overlaps;
    this.#counts['skipped by overlap'] += skipped;
    this.#counts['queued by overlap'] += queued;
    this.#counts['replaced by overlap'] += replaced;
    this.#counts.occurrences += owner.model.occurrences.size - owner.model.list('pending').length;
    this.#collectViolations(owner);
    this.#owners = this.#owners.filter((other) => other !== owner);
    await this.#cluster.request('DELETE', `/v1/tasks/${owner.taskId}`);
  }

  /** Replaces tasks that have had nothing to do for some periods, before retention purges them. */
  async #replaceFinishedTasks(): Promise<void> {
    const { owners, pace } = this.#shape;
    for (const owner of this.#owners) {
      const { model } = owner;
      const lastMs = model.list('succeeded', 'failed', 'missed', 'queued', 'overdue').at(-1)?.dueMs ?? 0;
      const isIdle = lastMs < this.#clock.nowMs() - 2 * pace.periodMs;
      if (model.list('pending').length === 0 && isIdle) await this.#retire(owner);
    }
    while (this.#owners.length < owners) {
      this.#createdTasks += 1;
      const key = `task-${this.#createdTasks}`;
      const drawn = createRandomDefinition(this.#random, pace, this.#clock.nowMs(), this.#createdTasks);
      const definition = normalize(drawn);
      if (isInterval(definition)) await this.#advanceToWholeSecond();
      const task = await this.#put(key, definition);
      if (task !== null) this.#addOwner(key, task.id, definition);
    }
  }

  #put(key: string, definition: Definition) {
    const callback = { url: `http://127.0.0.1:${9_000 + Number(key.slice(5))}/run` };
    return this.#cluster.request<TaskJson>('PUT', `/v1/tasks/key:${key}`, {
      ...definition,
      callback,
      on_failure: { url: ALERT_URL },
    });
  }

  #addOwner(key: string, taskId: string, definition: Definition): void {
    // The fraction is an arbitrary hash of the task id, so it is an input to the model.
    const fraction = hashToIndex(taskId, 'jitter', 2 ** 32) / 2 ** 32;
    const horizon = { endMs: this.#endMs, marginMs: this.#shape.pace.marginMs };
    const model = new OccurrenceModel(
      definition,
      this.#calendars,
      fraction,
      this.#clock.nowMs(),
      horizon,
      this.#exemptions,
    );
    const owner = { key, taskId, model, log: [], previous: definition, markedAtMs: 0 };
    this.#log(owner, `create ${JSON.stringify(definition)}`);
    this.#owners.push(owner);
  }

  async #act(owner: Owner): Promise<void> {
    const random = this.#random;
    const roll = random.next();
    if (owner.model.isPaused && random.chance(0.5)) await this.#setPaused(owner, false);
    else if (this.#shape.nodeIds.length > 1 && random.chance(this.#isInLookAhead(owner) ? 0.4 : 0.04))
      await this.#failOver();
    else if (roll < 0.52) await this.#edit(owner);
    else if (roll < 0.82) await this.#uploadNear(owner);
    else if (roll < 0.86) await this.#setPaused(owner, true);
    else if (roll < 0.91) await this.#skip(owner);
    else if (roll < 0.97) await this.#runBackfill(owner);
    else await this.#crash();
    await this.#clock.advance(AFTER_MS);
    await this.#check();
    if (random.chance(0.2)) await this.#checkReport(owner);
  }

  #isInLookAhead({ model }: Owner): boolean {
    return (model.list('pending')[0]?.dueMs ?? Infinity) - this.#clock.nowMs() <= LOOK_AHEAD_MS;
  }

  async #edit(owner: Owner): Promise<void> {
    const { key, taskId, model } = owner;
    const before = model.definition;
    const { pace } = this.#shape;
    const isPreclaimed = allowsPreclaims(before) && this.#isInLookAhead(owner);
    const after = this.#random.chance(0.2)
      ? owner.previous
      : normalize(editRandomly(this.#random, pace, before, this.#clock.nowMs(), isPreclaimed));
    const changes = Object.fromEntries(
      Object.entries(after).filter(
        ([field, value]) => JSON.stringify(value) !== JSON.stringify(before[field as keyof Definition]),
      ),
    );
    if (Object.keys(changes).length === 0) return;
    const mayRestart = SERIES_FIELDS.some((field) => field in changes);
    if (mayRestart && isInterval(after)) await this.#advanceToWholeSecond();
    const nowMs = this.#clock.nowMs();
    const method = this.#random.pick(['PUT', 'PATCH'] as const);
    const task = await (method === 'PUT'
      ? this.#put(key, after)
      : this.#cluster.request<TaskJson>(method, `/v1/tasks/${taskId}`, changes));
    this.#log(
      owner,
      `${method} ${JSON.stringify(changes)}: ${task === null ? 'rejected' : `${task.state}, next ${task.next_at}`}`,
    );
    if (task === null) return;
    this.#counts.edits += 1;
    if (task.id !== taskId) {
      if (!mayRestart) model.violations.push('max_runs restarted');
      await this.#retire(owner);
      this.#addOwner(key, task.id, after);
      return;
    }
    owner.previous = before;
    model.alerts.recordUpdate();
    model.change(after, this.#calendars, nowMs);
  }

  /** Changes the days around the task's next or last run, or undoes the previous upload. */
  async #uploadNear({ model }: Owner): Promise<void> {
    const random = this.#random;
    const { except, timezone } = model.definition;
    const name = CALENDAR_NAMES.find((one) => except?.includes(one)) ?? random.pick(CALENDAR_NAMES);
    const nowMs = this.#clock.nowMs();
    const nearMs = random.pick([nowMs, model.list('pending')[0]?.nominalMs ?? nowMs]);
    const days = random.chance(0.3) ? this.#previousCalendars.get(name) : undefined;
    await this.#upload(name, days ?? pickCalendarDays(random, toLocalDay(timezone, nearMs)));
  }

  async #upload(name: string, days: readonly string[]): Promise<void> {
    const nowMs = this.#clock.nowMs();
    await this.#cluster.setCalendar(name, days);
    this.#counts.uploads += 1;
    this.#previousCalendars = this.#calendars;
    this.#calendars = new Map([...this.#calendars, [name, days]]);
    for (const owner of this.#owners.filter(({ model }) => model.definition.except?.includes(name))) {
      this.#log(owner, `upload ${name} ${days.map((day) => day.replace(/\d{4}-/, '')).join(' ')}`);
      owner.model.change(owner.model.definition, this.#calendars, nowMs);
    }
  }

  async #setPaused(owner: Owner, isPaused: boolean): Promise<void> {
    if (this.#exemptions.excuse('sentRunEndsAsLost', isPaused && this.#clock.nowMs() < owner.markedAtMs)) return;
    const action = isPaused ? 'pause' : 'resume';
    if ((await this.#cluster.request('POST', `/v1/tasks/${owner.taskId}/${action}`)) === null) return;
    this.#log(owner, action);
    owner.model.setPaused(isPaused, this.#clock.nowMs());
  }

  async #skip(owner: Owner): Promise<void> {
    if (owner.model.list('queued', 'overdue').length > 0) return;
    const response = await this.#cluster.request<{ skipped_at: string }>('POST', `/v1/tasks/${owner.taskId}/skip`);
    if (response === null) return;
    this.#log(owner, `skip ${response.skipped_at}`);
    owner.model.skip(Date.parse(response.skipped_at));
  }

  async #runBackfill(owner: Owner): Promise<void> {
    const { model, taskId } = owner;
    const { periodMs } = this.#shape.pace;
    const atMs = this.#clock.nowMs();
    // The model does not follow a backfill that has to wait for other runs.
    const isNextSoon = (model.list('pending')[0]?.dueMs ?? Infinity) < atMs + 5_000;
    const mayWait = model.definition.overlap !== 'allow' && (model.isBusy(atMs) || isNextSoon);
    if (mayWait || model.list('overdue').length > 0) return;
    const toMs = atMs - this.#random.pick([0, 0, periodMs]);
    const fromMs = toMs - this.#random.pick([1, 3, 10]) * periodMs;
    const [from, to] = [fromMs, toMs].map((ms) => new Date(ms).toISOString());
    this.#backfill = { owner, atMs };
    const response = await this.#cluster.request('POST', `/v1/tasks/${taskId}/backfill`, { from, to });
    this.#log(owner, `backfill ${from} to ${to}: ${JSON.stringify(response)}`);
    if (response !== null) {
      this.#counts.backfills += 1;
      do await this.#clock.advance(AFTER_MS);
      while ((await this.#check()) > 0);
      if (!model.isPaused) model.checkBackfill(fromMs, toMs);
    }
    this.#backfill = null;
  }

  #kill(nodeIds: readonly string[]): void {
    this.#cluster.kill(nodeIds);
    for (const owner of this.#owners) {
      this.#log(owner, `crash of ${nodeIds}`);
      owner.model.recordCrash(nodeIds, this.#clock.nowMs());
    }
  }

  /** Restarts nodes, and runs until the cluster has settled. It stops shortly after a whole second. */
  async #restart(nodeIds: readonly string[]): Promise<void> {
    this.#cluster.restart(nodeIds);
    await this.#connect();
    await this.#clock.advance(2_200 - (this.#clock.nowMs() % 1_000));
    for (const owner of this.#owners) this.#log(owner, 'restart');
  }

  /** Kills the leader. That must cost no run, because the others elect a new one before anything is a misfire. */
  async #failOver(): Promise<void> {
    this.#counts.failovers += 1;
    // An election takes a fraction of a second, so it has to begin late in the second to cover a due time.
    await this.#advanceTo(Math.floor(this.#clock.nowMs() / 1_000) * 1_000 + this.#random.pick([0, 900, 990, 990]));
    const leaderId = await this.#cluster.waitForLeader();
    this.#kill([leaderId]);
    await this.#cluster.waitForLeader();
    await this.#restart([leaderId]);
    const sent = await this.#check(FAILOVER_DELAY_MAX_MS);
    this.#counts['callbacks in failovers'] += sent;
  }

  /** Kills all nodes for a while. */
  async #crash(): Promise<void> {
    const { nodeIds, periods, pace } = this.#shape;
    const crashedAtMs = this.#clock.nowMs();
    if (crashedAtMs >= this.#endMs - QUIET_FRACTION * periods * pace.periodMs) return;
    const isUnmarked = this.#owners.some(({ markedAtMs }) => crashedAtMs <= markedAtMs);
    if (this.#exemptions.excuse('sentRunEndsAsLost', isUnmarked)) return;
    this.#counts.outages += 1;
    this.#kill(nodeIds);
    const downMs = MINUTE_MS + this.#random.between(0, this.#random.pick([1 / 24, 1, 3]) * pace.periodMs);
    await this.#clock.jump(Math.round(downMs / 1_000) * 1_000);
    await this.#restart(nodeIds);
    for (const { model } of this.#owners) model.recordOutage(crashedAtMs, this.#clock.nowMs());
  }
}

const LOG_LINES = Number(process.env.SIM_LOG_LINES ?? 12);

interface TaskJson {
  readonly id: string;
  readonly state: string;
  readonly next_at: string | null;
}

interface MissedJson {
  readonly task: { readonly id: string };
  readonly from: string;
  readonly through: string;
  readonly reason: string;
}

interface MissedPage {
  readonly items: readonly MissedJson[];
  readonly next_cursor: string | null;
}

interface ReportPage {
  readonly items: readonly { readonly task: { readonly id: string }; readonly days: readonly ReportDay[] }[];
}
