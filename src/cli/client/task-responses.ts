/**
 * The fields of a task response that the CLI reads. Any field may be missing, because the node may be older or newer
 * than the CLI.
 */
export interface TaskView {
  readonly id: string;
  readonly namespace: string;
  readonly key: string;
  readonly name: string;
  readonly state: string;
  readonly schedule: string;
  readonly timezone: string;
  readonly nextAt: string;
  readonly lastRun: LastRunView;
  readonly method: string;
  readonly url: string;
  readonly tags: string;
  readonly version: string;
  readonly createdAt: string;
  /** The backfill ranges that remain to be run. */
  readonly backfills: string;
}

/** The last run of a task. All fields are empty before the first run. */
export interface LastRunView {
  readonly state: string;
  readonly at: string;
  /** The HTTP status, or the error if there was no response. */
  readonly response: string;
  readonly attempts: string;
}

export interface ExecutionView {
  readonly id: string;
  readonly run: string;
  readonly trigger: string;
  readonly scheduledAt: string;
  readonly state: string;
  readonly attempts: readonly AttemptView[];
}

export interface AttemptView {
  readonly number: string;
  readonly result: string;
  readonly node: string;
  readonly startedAt: string;
  readonly durationMs: string;
  /** The HTTP status with an excerpt of a failed response, or the error if there was no response. */
  readonly response: string;
}

export interface ResponsePage {
  readonly items: readonly unknown[];
  readonly nextCursor: string | null;
}

export function readPage(json: unknown): ResponsePage {
  const items = getField(json, 'items');
  const cursor = getField(json, 'next_cursor');
  return { items: Array.isArray(items) ? items : [], nextCursor: typeof cursor === 'string' ? cursor : null };
}

export function readTask(json: unknown): TaskView {
  const callback = getField(json, 'callback');
  const tags = getField(json, 'tags');
  return {
    id: getText(json, 'id'),
    namespace: getText(json, 'namespace'),
    key: getText(json, 'key'),
    name: getText(json, 'name'),
    state: getText(json, 'state'),
    schedule: getText(json, 'schedule'),
    timezone: getText(json, 'timezone'),
    nextAt: getText(json, 'next_at'),
    lastRun: readLastRun(getField(json, 'last_run')),
    method: getText(callback, 'method'),
    url: getText(callback, 'url'),
    tags: Array.isArray(tags) ? tags.filter((tag) => typeof tag === 'string').join(', ') : '',
    version: getText(json, 'version'),
    createdAt: getText(json, 'created_at'),
    backfills: readBackfills(getField(json, 'backfills')),
  };
}

const readBackfills = (json: unknown): string =>
  (Array.isArray(json) ? json : []).map((one) => `${getText(one, 'next')} to ${getText(one, 'through')}`).join(', ');

const readLastRun = (json: unknown): LastRunView => ({
  state: getText(json, 'state'),
  at: getText(json, 'ended_at') || getText(json, 'scheduled_at'),
  response: getText(json, 'status') || getText(json, 'error'),
  attempts: getText(json, 'attempts'),
});

export function readExecution(json: unknown): ExecutionView {
  const attempts = getField(json, 'attempts');
  return {
    id: getText(json, 'id'),
    run: getText(json, 'run'),
    trigger: getText(json, 'trigger'),
    scheduledAt: getText(json, 'scheduled_at'),
    state: getText(json, 'state'),
    attempts: Array.isArray(attempts) ? attempts.map(readAttempt) : [],
  };
}

function readAttempt(json: unknown): AttemptView {
  const startedAt = getText(json, 'started_at');
  const tookMs = Date.parse(getText(json, 'ended_at')) - Date.parse(startedAt);
  const status = getText(json, 'status');
  return {
    number: getText(json, 'number'),
    result: getText(json, 'result'),
    node: getText(json, 'node_id'),
    startedAt,
    durationMs: Number.isNaN(tookMs) ? '' : `${tookMs} ms`,
    response:
      formatProgressReport(json) ||
      (status === '' ? getText(json, 'error') : `${status} ${getText(json, 'excerpt')}`.trim()),
  };
}

/** Formats the progress that the target has reported for an attempt that is still in progress. */
function formatProgressReport(attempt: unknown): string {
  const report = getText(attempt, 'result') === 'open' ? getField(attempt, 'report') : null;
  const progress = getText(report, 'progress');
  return `${progress === '' ? '' : `${progress} %`} ${getText(report, 'message')}`.trim();
}

export function getField(json: unknown, key: string): unknown {
  if (typeof json !== 'object' || json === null || !Object.hasOwn(json, key)) return undefined;
  return (json as Readonly<Record<string, unknown>>)[key];
}

export function getText(json: unknown, key: string): string {
  const value = getField(json, key);
  if (typeof value === 'string') return value;
  return typeof value === 'number' || typeof value === 'boolean' ? String(value) : '';
}
