import type { CallbackRequest } from '../../../src/delivery/http/callback.ts';
import { encodeCalendar, parseCalendarDays } from '../../../src/schedule/calendar-content.ts';
import { hashToIndex } from '../../../src/schedule/hash-slot.ts';
import { createRandom, type Random } from '../../../src/sim/random.ts';
import { createTestServer, type TestServer } from '../../http/test-server.ts';
import { type MemoryCluster, startMemoryCluster } from '../../support/memory-cluster.ts';
import { createManualClock, type ManualClock } from '../year/manual-clock.ts';
import { formatTime } from './alert-model.ts';
import { checkReport, type ReportDay } from './check-report.ts';
import { type Calendars, DAY_MS, type Definition, HOUR_MS, MINUTE_MS, toLocalDay } from './naive-occurrences.ts';
import { type ObservedRun, OccurrenceModel } from './occurrence-model.ts';
import { CALENDAR_NAMES, createRandomDefinition, editRandomly, pickCalendarDays } from './random-definitions.ts';

/**
 * Simulates weeks of a production node behind its HTTP API. Owners edit schedules, upload calendars, pause, skip and
 * backfill at the worst moments, while targets fail or hang and the node crashes. A model checks every callback, every
 * alert, /v1/missed and the report.
 */

const OWNERS = 6;
export const SIMULATED_DAYS = 42;
/** Each period includes the clock changes of several zones. */
const START_DATES = ['2027-03-05', '2027-08-28', '2027-10-01', '2027-10-20'];
/** No outage begins in the last days, so that every missed run is resolved by the end. */
const QUIET_MS = 10 * DAY_MS;
const HANG_MS = 3 * HOUR_MS + 1_500;
/** The clock runs normally for this long before an event, which is longer than the look-ahead, and after it. */
const BEFORE_MS = 600;
const AFTER_MS = 60;
/** No action starts later in a second, because it could overlap a due time. */
const LAST_ACTION_MS = 800;
const LOOK_AHEAD_MS = 500;
const ALERT_URL = 'http://127.0.0.1:9000/alerts';

export interface EditsReport {
  readonly violations: readonly string[];
  readonly counts: Readonly<Record<'occurrences' | 'edits' | 'uploads' | 'backfills' | 'outages' | 'alerts', number>>;
}

interface Owner {
  readonly key: string;
  readonly taskId: string;
  readonly model: OccurrenceModel;
  /** What happened to the task, for the failure message. */
  readonly log: string[];
  /** The definition before the last edit. */
  previous: Definition;
}

interface Moment {
  readonly atMs: number;
  readonly owner: Owner;
}

export const simulateEdits = (seed: number): Promise<EditsReport> => new EditSimulation(seed).run();

class EditSimulation {
  readonly #random: Random;
  readonly #clock: ManualClock;
  readonly #cluster: MemoryCluster;
  readonly #endMs: number;
  readonly #violations: string[] = [];
  readonly #counts = { occurrences: 0, edits: 0, uploads: 0, backfills: 0, outages: 0, alerts: 0 };
  readonly #responses = new Map<string, 'success' | 'error' | 'hang'>();
  #owners: Owner[] = [];
  #createdTasks = 0;
  #calendars: Calendars = new Map();
  #previousCalendars: Calendars = new Map();
  #server: TestServer | null = null;
  #checkedRequests = 0;
  #checkedAtMs = 0;
  /** When the node has marked the last hanging run as due. Until then, a pause or a crash may record it as `node_lost`. */
  #markedAtMs = 0;
  #backfilling: Owner | null = null;

  constructor(seed: number) {
    this.#random = createRandom(seed, 'edits');
    const startMs = Date.parse(this.#random.pick(START_DATES)) + this.#random.below(7) * DAY_MS + 7 * MINUTE_MS;
    this.#endMs = startMs + SIMULATED_DAYS * DAY_MS;
    this.#clock = createManualClock(startMs);
    const determinism = { random: createRandom(seed, 'node').next, writesAfterSends: false };
    this.#cluster = startMemoryCluster(
      ['n1'],
      this.#clock,
      LOOK_AHEAD_MS,
      undefined,
      undefined,
      determinism,
      (request) => (this.#chooseResponse(request) === 'hang' ? HANG_MS : 0),
    );
    this.#cluster.setTargetStatus((request) => (this.#chooseResponse(request) === 'error' ? 400 : 200));
    this.#cluster.enableCompaction();
  }

  #chooseResponse({ key, url, executionId }: CallbackRequest) {
    const isRedelivery = this.#responses.has(executionId);
    const roll = url === ALERT_URL || isRedelivery || this.#backfilling !== null ? 1 : this.#random.next();
    const response = this.#responses.get(key) ?? (roll < 0.06 ? 'error' : roll < 0.16 ? 'hang' : 'success');
    this.#responses.set(key, response).set(executionId, response);
    return response;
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
    for (const node of this.#cluster.nodes()) node.kill();
    await this.#clock.advance(0);
    return { violations: [...this.#cluster.failures.map(String), ...this.#violations], counts: this.#counts };
  }

  async #connect(): Promise<void> {
    for (;;) {
      const leader = this.#cluster.leader();
      if (leader !== undefined) {
        this.#server = createTestServer({ node: leader.node, clock: this.#clock, token: null });
        return;
      }
      await this.#clock.advance(50);
    }
  }

  /** Returns the body of the response, or null if the node rejects the request. */
  async #request<T>(method: 'GET' | 'PUT' | 'PATCH' | 'POST' | 'DELETE', path: string, json?: unknown) {
    let isDone = false;
    const pending = this.#server?.inject(method, path, json === undefined ? {} : { json }).finally(() => {
      isDone = true;
    });
    for (let round = 0; !isDone; round += 1) await this.#clock.advance(round < 20 ? 0 : 1);
    const { status = 500, text = '', json: body } = (await pending) ?? {};
    if (status >= 500) this.#violations.push(`${method} ${path}: ${text}`);
    return status < 300 ? ((body ?? {}) as T) : null;
  }

  /** Picks the time of the next action, mostly near the next run of one task. */
  #pickMoment(): Moment {
    const random = this.#random;
    const nowMs = this.#clock.nowMs();
    const owner = random.pick(this.#owners);
    const anyMs = nowMs + random.between(0, random.pick([HOUR_MS, 8 * HOUR_MS]));
    const { nominalMs, plannedMs, dueMs } = owner.model.list('pending')[0] ?? { nominalMs: 0, plannedMs: 0, dueMs: 0 };
    const atMs = random.pick([
      dueMs - 1, // In the look-ahead.
      dueMs + random.pick([0, 5_000, 20 * MINUTE_MS]),
      random.between(plannedMs, dueMs),
      random.between(nominalMs, dueMs),
      Math.min(nominalMs, dueMs) - random.between(0, DAY_MS),
    ]);
    const chosenMs = atMs > nowMs && atMs < nowMs + 0.7 * DAY_MS ? atMs : anyMs + 1_000;
    // Due times are whole seconds, so an action in the middle of a second is clearly before or after each of them.
    return { owner, atMs: Math.floor(chosenMs / 1_000) * 1_000 + 600 };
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
      const eventMs = Math.min(...[...times, this.#markedAtMs].filter((atMs) => atMs > nowMs));
      let stopMs = eventMs <= untilMs ? eventMs + AFTER_MS : untilMs;
      // The node needs time for every event before the check.
      for (const atMs of times.toSorted((one, other) => one - other))
        if (atMs > nowMs && atMs <= stopMs) stopMs = Math.max(stopMs, atMs + AFTER_MS);
      const jumpMs = Math.min(eventMs - BEFORE_MS, stopMs - 100) - nowMs;
      if (jumpMs > 0) await this.#clock.jump(jumpMs);
      this.#checkedAtMs = this.#clock.nowMs() - 1;
      await this.#clock.advance(stopMs - this.#clock.nowMs());
      await this.#check();
    }
  }

  /** Passes the requests since the last check to the models. */
  async #check(): Promise<void> {
    const nowMs = this.#clock.nowMs();
    const sent = this.#cluster.sent.slice(this.#checkedRequests);
    this.#checkedRequests += sent.length;
    for (const owner of this.#owners) {
      const { model, taskId } = owner;
      const runs = sent
        .filter(({ request }) => request.taskId === taskId)
        .map(({ atMs, request }) => this.#toRun(atMs, request));
      const alerts = sent.flatMap(({ atMs, request }) => {
        const body = request.url === ALERT_URL ? JSON.parse(request.body ?? '') : null;
        return body?.task.id === taskId ? [{ atMs, reason: String(body.reason) }] : [];
      });
      for (const { nominalMs, dueMs, atMs, succeedsAtMs } of runs)
        this.#log(
          owner,
          `run ${formatTime(nominalMs)} due ${formatTime(dueMs)}${succeedsAtMs === null ? ' fails' : succeedsAtMs > atMs ? ' hangs' : ''}`,
        );
      for (const { reason } of alerts) this.#log(owner, `alert: ${reason}`);
      this.#counts.alerts += alerts.filter(({ reason }) => reason === 'not_in_time').length;
      const hasUnknownDeadline = model.hasUnknownDeadline(nowMs);
      model.checkRuns(runs, nowMs, this.#backfilling === owner);
      model.violations.push(...model.alerts.check(alerts, this.#checkedAtMs, nowMs, hasUnknownDeadline));
      if (model.list('overdue', 'calendar_changed').some(({ isListed }) => !isListed)) await this.#checkMissed(owner);
      this.#collectViolations(owner);
    }
    this.#checkedAtMs = nowMs;
  }

  #toRun(atMs: number, request: CallbackRequest): ObservedRun {
    const { executionId, scheduledAtMs: dueMs, nominalAtMs: nominalMs = dueMs } = request;
    const response = this.#chooseResponse(request);
    if (response === 'hang') this.#markedAtMs = Math.floor(atMs / 1_000) * 1_000 + 2_000;
    const succeedsAtMs = response === 'error' ? null : atMs + (response === 'hang' ? HANG_MS : 0);
    return { executionId, nominalMs, dueMs, atMs, succeedsAtMs };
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
    for (let cursor: string | null = ''; cursor !== null; ) {
      const page: MissedPage | null = await this.#request(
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
    const page = await this.#request<ReportPage>('GET', `/v1/report?since=60d&timezone=UTC&key=${key}`);
    const days = page?.items.find(({ task }) => task.id === taskId)?.days;
    if (days === undefined) model.violations.push('the report omits the task');
    else model.violations.push(...checkReport([...model.occurrences.values()], days, nowMs));
    this.#collectViolations(owner);
  }

  /** Compares the task's records with the model, and deletes the task. */
  async #retire(owner: Owner): Promise<void> {
    await this.#checkMissed(owner);
    await this.#checkReport(owner);
    this.#counts.occurrences += owner.model.occurrences.size - owner.model.list('pending').length;
    this.#collectViolations(owner);
    this.#owners = this.#owners.filter((other) => other !== owner);
    await this.#request('DELETE', `/v1/tasks/${owner.taskId}`);
  }

  /** Replaces tasks that have had nothing to do for days, before retention purges them. */
  async #replaceFinishedTasks(): Promise<void> {
    const nowMs = this.#clock.nowMs();
    for (const owner of this.#owners) {
      const { model } = owner;
      const lastMs = model.list('succeeded', 'failed', 'missed', 'overdue').at(-1)?.dueMs ?? 0;
      if (model.list('pending').length === 0 && lastMs < nowMs - 2 * DAY_MS) await this.#retire(owner);
    }
    while (this.#owners.length < OWNERS) {
      this.#createdTasks += 1;
      const key = `task-${this.#createdTasks}`;
      const definition = createRandomDefinition(this.#random, nowMs);
      const task = await this.#put(key, definition);
      if (task !== null) this.#addOwner(key, task.id, definition);
    }
  }

  #put(key: string, definition: Definition) {
    const callback = { url: `http://127.0.0.1:${9_000 + Number(key.slice(5))}/run` };
    return this.#request<TaskJson>('PUT', `/v1/tasks/key:${key}`, {
      ...definition,
      callback,
      on_failure: { url: ALERT_URL },
    });
  }

  #addOwner(key: string, taskId: string, definition: Definition): void {
    // The fraction is an arbitrary hash of the task id, so it is an input to the model.
    const fraction = hashToIndex(taskId, 'jitter', 2 ** 32) / 2 ** 32;
    const model = new OccurrenceModel(definition, this.#calendars, fraction, this.#clock.nowMs(), this.#endMs);
    const owner = { key, taskId, model, log: [], previous: definition };
    this.#log(owner, `create ${JSON.stringify(definition)}`);
    this.#owners.push(owner);
  }

  async #act(owner: Owner): Promise<void> {
    const random = this.#random;
    const roll = random.next();
    if (owner.model.isPaused && random.chance(0.5)) await this.#setPaused(owner, false);
    else if (roll < 0.52) await this.#edit(owner);
    else if (roll < 0.82) await this.#uploadNear(owner);
    else if (roll < 0.86) await this.#setPaused(owner, true);
    else if (roll < 0.91) await this.#skip(owner);
    else if (roll < 0.97) await this.#backfill(owner);
    else if (this.#markedAtMs < this.#clock.nowMs() && this.#clock.nowMs() < this.#endMs - QUIET_MS)
      await this.#crash();
    await this.#clock.advance(AFTER_MS);
    await this.#check();
    this.#backfilling = null;
    if (random.chance(0.2)) await this.#checkReport(owner);
  }

  #isInLookAhead({ model }: Owner): boolean {
    return (model.list('pending')[0]?.dueMs ?? Infinity) - this.#clock.nowMs() <= LOOK_AHEAD_MS;
  }

  async #edit(owner: Owner): Promise<void> {
    const { key, taskId, model } = owner;
    const before = model.definition;
    const nowMs = this.#clock.nowMs();
    const after = this.#random.chance(0.2) ? owner.previous : editRandomly(this.#random, before, nowMs);
    const changes = Object.fromEntries(
      Object.entries(after).filter(
        ([field, value]) => JSON.stringify(value) !== JSON.stringify(before[field as keyof Definition]),
      ),
    );
    // A run that is preclaimed before the task gets `max_runs` does not count, and the model cannot see preclaims.
    const addsMaxRuns = before.max_runs === null && after.max_runs !== null;
    if (Object.keys(changes).length === 0 || (addsMaxRuns && this.#isInLookAhead(owner))) return;
    const method = this.#random.pick(['PUT', 'PATCH'] as const);
    const task = await (method === 'PUT'
      ? this.#put(key, after)
      : this.#request<TaskJson>(method, `/v1/tasks/${taskId}`, changes));
    this.#log(
      owner,
      `${method} ${JSON.stringify(changes)}: ${task === null ? 'rejected' : `${task.state}, next ${task.next_at}`}`,
    );
    if (task === null) return;
    this.#counts.edits += 1;
    if (task.id !== taskId) {
      const mayRestart = ['schedule', 'timezone', 'dst', 'starts_at'].some((field) => field in changes);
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
    // A paused task does not show whether its next run is preclaimed.
    if (this.#owners.some((owner) => owner.model.isPaused && this.#isInLookAhead(owner))) return;
    const random = this.#random;
    const { except, timezone } = model.definition;
    const name = CALENDAR_NAMES.find((one) => except?.includes(one)) ?? random.pick(CALENDAR_NAMES);
    const nowMs = this.#clock.nowMs();
    const nearMs = random.pick([nowMs, model.list('pending')[0]?.nominalMs ?? nowMs]);
    const days = random.chance(0.3) ? this.#previousCalendars.get(name) : undefined;
    await this.#upload(name, days ?? pickCalendarDays(random, toLocalDay(timezone, nearMs)));
  }

  async #setCalendar(name: string, days: readonly string[]): Promise<boolean> {
    const daysOff = ['2030-01-01', ...days.filter((day) => !day.startsWith('+'))];
    const workdays = days.filter((day) => day.startsWith('+')).map((day) => day.slice(1));
    const stored = encodeCalendar({
      daysOff: parseCalendarDays(daysOff.join()),
      workdays: parseCalendarDays(workdays.join()),
      events: [],
    });
    const node = this.#cluster.leader()?.node;
    let isDone = false;
    const pending = node?.operate({ type: 'set-calendar', name, days: stored }, { by: 'owner' }, null).finally(() => {
      isDone = true;
    });
    for (let round = 0; node !== undefined && (!isDone || node.calendars().changing.length > 0); round += 1)
      await this.#clock.advance(round < 20 ? 0 : 1);
    return (await pending)?.outcome === 'done';
  }

  async #upload(name: string, days: readonly string[]): Promise<void> {
    const nowMs = this.#clock.nowMs();
    if (!(await this.#setCalendar(name, days))) this.#violations.push(`the upload of ${name} was rejected`);
    this.#counts.uploads += 1;
    this.#previousCalendars = this.#calendars;
    this.#calendars = new Map([...this.#calendars, [name, days]]);
    for (const owner of this.#owners.filter(({ model }) => model.definition.except?.includes(name))) {
      this.#log(owner, `upload ${name} ${days.map((day) => day.replace(/\d{4}-/, '')).join(' ')}`);
      const dueMs = owner.model.list('pending')[0]?.dueMs ?? Infinity;
      const task =
        dueMs - nowMs > LOOK_AHEAD_MS ? null : await this.#request<TaskJson>('GET', `/v1/tasks/${owner.taskId}`);
      const heldDueMs = Date.parse(task?.next_at ?? '') === dueMs ? dueMs : null;
      owner.model.change(owner.model.definition, this.#calendars, nowMs, heldDueMs);
    }
  }

  async #setPaused(owner: Owner, isPaused: boolean): Promise<void> {
    if (isPaused && this.#clock.nowMs() < this.#markedAtMs) return;
    const action = isPaused ? 'pause' : 'resume';
    if ((await this.#request('POST', `/v1/tasks/${owner.taskId}/${action}`)) === null) return;
    this.#log(owner, action);
    owner.model.setPaused(isPaused, this.#clock.nowMs());
  }

  async #skip(owner: Owner): Promise<void> {
    if (owner.model.list('overdue').length > 0) return;
    const response = await this.#request<{ skipped_at: string }>('POST', `/v1/tasks/${owner.taskId}/skip`);
    if (response === null) return;
    this.#log(owner, `skip ${response.skipped_at}`);
    owner.model.skip(Date.parse(response.skipped_at));
  }

  async #backfill(owner: Owner): Promise<void> {
    if (owner.model.list('overdue').length > 0) return;
    const toMs = this.#clock.nowMs() - this.#random.pick([0, 0, DAY_MS]);
    const fromMs = toMs - this.#random.pick([1, 3, 10]) * DAY_MS;
    const [from, to] = [fromMs, toMs].map((atMs) => new Date(atMs).toISOString());
    this.#backfilling = owner;
    const response = await this.#request('POST', `/v1/tasks/${owner.taskId}/backfill`, { from, to });
    this.#log(owner, `backfill ${from} to ${to}: ${JSON.stringify(response)}`);
    if (response === null) return;
    this.#counts.backfills += 1;
    await this.#clock.advance(AFTER_MS);
    await this.#check();
    if (!owner.model.isPaused) owner.model.checkBackfill(fromMs, toMs);
  }

  async #crash(): Promise<void> {
    this.#counts.outages += 1;
    const crashedAtMs = this.#clock.nowMs();
    this.#cluster.nodes()[0]?.kill();
    for (const owner of this.#owners) {
      this.#log(owner, 'crash');
      owner.model.alerts.recordCrash(this.#clock.nowMs());
    }
    const downMs = this.#random.between(MINUTE_MS, this.#random.pick([HOUR_MS, DAY_MS, 3 * DAY_MS]));
    await this.#clock.jump(Math.round(downMs / 1_000) * 1_000);
    this.#cluster.restart('n1');
    await this.#connect();
    await this.#clock.advance(2_200 - (this.#clock.nowMs() % 1_000));
    for (const owner of this.#owners) {
      this.#log(owner, 'restart');
      owner.model.recordOutage(crashedAtMs, this.#clock.nowMs());
    }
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
