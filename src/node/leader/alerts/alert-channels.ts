import { HOUR_MS } from '../../../lib/base/time-units.ts';
import { setBounded } from '../../../lib/collections/recent-map.ts';
import type { ProblemCheck } from '../../../tasks/cluster/problems.ts';
import type { TaskEvent } from '../../../tasks/evolve/event.ts';
import type { Attempt } from '../../../tasks/execution.ts';
import { maskCallback, mayBeNodeAlert } from '../../../tasks/notifications/node-alert.ts';
import { NOTIFICATION_TAG } from '../../../tasks/notifications/notification-tag.ts';
import type { AlertUrls } from '../../../tasks/notifications/url-setting.ts';
import { describeAttemptError } from '../../../tasks/runs/attempt-errors.ts';
import type { TaskId, UrlSetting } from '../../../tasks/task.ts';
import type { DefinitionSummary, TaskSummary } from '../../../tasks/task-summary.ts';
import type { NodeContext } from '../../replication/node-context.ts';
import type { TargetHealthTracker } from '../../scheduler/breaker/target-health.ts';
import type { LeaderEvents } from '../events.ts';

interface AlertChannelOptions extends Pick<NodeContext, 'projection' | 'meta' | 'clock'> {
  readonly urls: AlertUrls;
  /** When an alert last had to wait for each setting that this node lacks. */
  readonly missingSettings: ReadonlyMap<UrlSetting, number>;
  readonly events: Pick<LeaderEvents, 'alertChannelChanged'>;
  readonly health: Pick<TargetHealthTracker, 'breakerOf'>;
}

type Failure = Pick<Attempt, 'status' | 'error'>;
/** By URL: the first failure since the last success, or null after a success. */
type Outcomes = Map<string, (Failure & { readonly atMs: number }) | null>;

/** An alert is retried about five times by then. */
const FAILING_AFTER_MS = 30_000;
/** How many of the newest notifications a new leader reads, and how many unsent alerts it tracks. */
const RECALLED_TASKS_MAX = 500;

/** Finds the node's own URLs at which an alert has failed or is held, and none has succeeded since. */
export class AlertChannels {
  readonly #options: AlertChannelOptions;
  /** The name of each URL. Settings that share a URL are one channel. */
  readonly #names = new Map<string, string>();
  readonly #unsent = new Map<TaskId, DefinitionSummary>();
  #term = { outcomes: new Map() as Outcomes, logged: new Set<string>(), hasRecalled: false };

  constructor(options: AlertChannelOptions) {
    this.#options = options;
    for (const [name, url] of Object.entries(options.urls))
      if (url !== null && !this.#names.has(url)) this.#names.set(url, name);
  }

  onTermStarted(): void {
    this.#unsent.clear();
    this.#term = { outcomes: new Map(), logged: new Set(), hasRecalled: false };
  }

  onApplied(events: readonly TaskEvent[], atMs: number): void {
    if (this.#names.size === 0) return;
    for (const event of events) {
      if (event.type === 'TaskCreated') this.#trackUnsent(event);
      if (event.type === 'TaskCancelled' || event.type === 'TaskRemoved') this.#unsent.delete(event.taskId);
      const isFailure = event.type === 'AttemptFailed' || event.type === 'ExecutionFailed';
      if (!isFailure && event.type !== 'ExecutionSucceeded') continue;
      this.#unsent.delete(event.taskId);
      const task = this.#options.projection.entities.task(event.taskId);
      if (task !== undefined && this.#isAlert(task))
        this.#record(this.#term.outcomes, task, isFailure ? event : null, atMs);
    }
  }

  async check(): Promise<readonly ProblemCheck[]> {
    const term = this.#term;
    if (!term.hasRecalled && this.#names.size > 0) {
      const recalled = await this.#recall();
      term.outcomes = new Map([...recalled, ...term.outcomes]);
      term.hasRecalled = true;
    }
    return [...[...this.#names].map(([url, name]) => this.#checkChannel(url, name)), ...this.#checkMissingSettings()];
  }

  #checkMissingSettings(): readonly ProblemCheck[] {
    const { clock, missingSettings } = this.#options;
    return [...missingSettings].flatMap(([name, atMs]) => {
      if (Math.abs(clock.nowMs() - atMs) >= FAILING_AFTER_MS) return [];
      const subject = `--on-${name}-url`;
      const text = `Alerts to ${subject} are waiting, because the leader lacks that setting: set it on every node, or cancel them (tag ${NOTIFICATION_TAG})`;
      return { kind: 'alerts_failing', subject, state: 'failed', text };
    });
  }

  #checkChannel(url: string, name: string): ProblemCheck {
    const { clock, events, urls } = this.#options;
    const { outcomes, logged } = this.#term;
    const subject = `--on-${name}-url`;
    // Otherwise the notification of this problem could end it, and that of its end could start it again.
    const key = { kind: 'alerts_failing', subject, isSilent: url === urls.problem } as const;
    const failure = outcomes.get(url) ?? this.#findHold(url);
    const listed = outcomes.get(url) === null ? undefined : this.#findProblem(url);
    let text = listed?.text;
    if (failure && clock.nowMs() - failure.atMs >= FAILING_AFTER_MS) {
      // A response can repeat the URL, so it is not quoted.
      const reason = failure.error === null ? `status ${failure.status}` : describeAttemptError(failure.error);
      text = `Alerts to ${subject} are failing (${reason}): check it with "xcron notification test --on ${name}"`;
    }
    if (logged.has(url) !== (text !== undefined)) events.alertChannelChanged(subject, text ?? null);
    if (text === undefined) logged.delete(url);
    else logged.add(url);
    return text === undefined ? { ...key, state: 'ok' } : { ...key, state: 'failed', text };
  }

  #trackUnsent({ taskId, definition }: Pick<TaskSummary, 'taskId' | 'definition'>): void {
    if (this.#isAlert({ definition }) && !isTest(definition))
      setBounded(this.#unsent, taskId, definition, RECALLED_TASKS_MAX);
  }

  /** If other tasks have opened the circuit breaker of its target, an alert waits without an attempt. */
  #findHold(url: string) {
    // The setting may have moved to another origin, of which that circuit breaker says nothing.
    const forms = [url, maskCallback({ url }).url];
    const alert = this.#unsent.values().find((one) => this.#urlOf(one) === url && forms.includes(one.callback.url));
    const breaker = alert && this.#options.health.breakerOf(alert);
    return breaker?.state === 'down' ? { status: null, error: breaker.reason, atMs: breaker.sinceMs } : null;
  }

  /** Reads the outcomes that an earlier leader may not have acted on. Older ones may have lost their successors. */
  async #recall(): Promise<Outcomes> {
    const { projection, clock } = this.#options;
    const filter = { tag: NOTIFICATION_TAG, newestFirst: true };
    const ended: { task: TaskSummary; attempt: Attempt; atMs: number }[] = [];
    for (const task of await projection.listTaskSummaries(filter, null, RECALLED_TASKS_MAX)) {
      if (!this.#isAlert(task)) continue;
      if (task.nextAtMs !== null) this.#trackUnsent(task);
      const sinceMs = this.#findProblem(this.#urlOf(task.definition))?.sinceMs ?? clock.nowMs() - HOUR_MS;
      for (const attempt of (await projection.readExecution(task.taskId, task.runCount))?.attempts ?? []) {
        const atMs = attempt.endedAtMs ?? 0;
        const hasOutcome = attempt.result === 'failed' || attempt.result === 'succeeded';
        if (hasOutcome && atMs > sinceMs - FAILING_AFTER_MS) ended.push({ task, attempt, atMs });
      }
    }
    const outcomes: Outcomes = new Map();
    for (const { task, attempt, atMs } of ended.sort((one, other) => one.atMs - other.atMs))
      this.#record(outcomes, task, attempt.result === 'failed' ? attempt : null, atMs);
    return outcomes;
  }

  #isAlert({ definition }: Pick<TaskSummary, 'definition'>): boolean {
    return mayBeNodeAlert(definition) && this.#names.has(this.#urlOf(definition));
  }

  #urlOf({ callback, urlSetting }: DefinitionSummary): string {
    return (urlSetting && this.#options.urls[urlSetting]) ?? callback.url;
  }

  /** A test can end a problem but starts none, because it may try another format, and its sender sees the failure. */
  #record(outcomes: Outcomes, { definition }: TaskSummary, failure: Failure | null, atMs: number): void {
    const url = this.#urlOf(definition);
    if (failure === null) outcomes.set(url, null);
    else if (!isTest(definition) && !outcomes.get(url))
      outcomes.set(url, { status: failure.status, error: failure.error, atMs });
  }

  #findProblem(url: string) {
    const subject = `--on-${this.#names.get(url)}-url`;
    const { items = [] } = this.#options.meta().problems ?? {};
    return items.find((one) => one.kind === 'alerts_failing' && one.subject === subject && one.endedAtMs === null);
  }
}

const isTest = ({ name }: DefinitionSummary): boolean => name === 'test notification';
