import { escapeControlCharacters } from '../../text/untrusted-text.ts';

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
  readonly health: { readonly state: string; readonly since: string; readonly kind: string; readonly name: string };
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
  const items = getJsonField(json, 'items');
  const cursor = getJsonField(json, 'next_cursor');
  return { items: Array.isArray(items) ? items : [], nextCursor: typeof cursor === 'string' ? cursor : null };
}

export function readTask(json: unknown): TaskView {
  const callback = getJsonField(json, 'callback');
  const tags = getJsonField(json, 'tags');
  return {
    id: getStringField(json, 'id'),
    namespace: getStringField(json, 'namespace'),
    key: getStringField(json, 'key'),
    name: getStringField(json, 'name'),
    state: getStringField(json, 'state'),
    health: {
      state: getStringField(json, 'health'),
      since: getStringField(json, 'health_since'),
      kind: getStringField(getJsonField(json, 'health_cause'), 'kind'),
      name: getStringField(getJsonField(json, 'health_cause'), 'name'),
    },
    schedule: getStringField(json, 'schedule'),
    timezone: getStringField(json, 'timezone'),
    nextAt: getStringField(json, 'next_at'),
    lastRun: readLastRun(getJsonField(json, 'last_run')),
    method: getStringField(callback, 'method'),
    url: getStringField(callback, 'url'),
    tags: Array.isArray(tags) ? tags.filter((tag) => typeof tag === 'string').join(', ') : '',
    version: getStringField(json, 'version'),
    createdAt: getStringField(json, 'created_at'),
    backfills: readBackfills(getJsonField(json, 'backfills')),
  };
}

const readBackfills = (json: unknown): string =>
  (Array.isArray(json) ? json : [])
    .map((one) => `${getStringField(one, 'next')} to ${getStringField(one, 'through')}`)
    .join(', ');

const readLastRun = (json: unknown): LastRunView => ({
  state: getStringField(json, 'state'),
  at: getStringField(json, 'ended_at') || getStringField(json, 'scheduled_at'),
  response: getStringField(json, 'status') || getStringField(json, 'error'),
  attempts: getStringField(json, 'attempts'),
});

export function readExecution(json: unknown): ExecutionView {
  const attempts = getJsonField(json, 'attempts');
  return {
    id: getStringField(json, 'id'),
    run: getStringField(json, 'run'),
    trigger: getStringField(json, 'trigger'),
    scheduledAt: getStringField(json, 'scheduled_at'),
    state: getStringField(json, 'state'),
    attempts: Array.isArray(attempts) ? attempts.map(readAttempt) : [],
  };
}

function readAttempt(json: unknown): AttemptView {
  const startedAt = getStringField(json, 'started_at');
  const tookMs = Date.parse(getStringField(json, 'ended_at')) - Date.parse(startedAt);
  const status = getStringField(json, 'status');
  return {
    number: getStringField(json, 'number'),
    result: getStringField(json, 'result'),
    node: getStringField(json, 'node_id'),
    startedAt,
    durationMs: Number.isNaN(tookMs) ? '' : `${tookMs} ms`,
    response:
      formatProgressReport(json) ||
      (status === '' ? getStringField(json, 'error') : `${status} ${getStringField(json, 'excerpt')}`.trim()),
  };
}

/** Formats the progress that the target has reported for an attempt that is still in progress. */
function formatProgressReport(attempt: unknown): string {
  const report = getStringField(attempt, 'result') === 'open' ? getJsonField(attempt, 'report') : null;
  const progress = getStringField(report, 'progress');
  return `${progress === '' ? '' : `${progress} %`} ${getStringField(report, 'message')}`.trim();
}

export function getJsonField(json: unknown, key: string): unknown {
  if (typeof json !== 'object' || json === null || !Object.hasOwn(json, key)) return undefined;
  return (json as Readonly<Record<string, unknown>>)[key];
}

export function getStringField(json: unknown, key: string): string {
  const value = getJsonField(json, key);
  if (typeof value === 'string') return value;
  return typeof value === 'number' || typeof value === 'boolean' ? String(value) : '';
}

export function getArrayField(json: unknown, key: string): readonly unknown[] {
  const value = getJsonField(json, key);
  return Array.isArray(value) ? value : [];
}

/** Names a task by its key, or else by its id and name. The namespace is shown unless the user has selected one. */
export function formatTaskReference(task: unknown, selectedNamespace: string | null): string {
  const [id, namespace, key, name] = ['id', 'namespace', 'key', 'name'].map((field) => getStringField(task, field));
  const prefix = namespace === '' || selectedNamespace !== null ? '' : `${namespace}/`;
  return escapeControlCharacters(`${prefix}${key === '' ? `${id} ${name}`.trimEnd() : `key:${key}`}`);
}
