import { escapeControlCharacters } from '../../text/untrusted-text.ts';
import type { ReceivedFrom, ReceivedItem } from './received.ts';

export type ReceivedTask = ReceivedFrom<'readTask'>;
export type ReceivedRun = ReceivedItem<'listExecutions'>;
export type ReceivedAttempt = NonNullable<ReceivedRun['attempts']>[number];

/** Prefixes a name with its namespace, unless the user has selected one. */
export const qualifyName = (
  name: string,
  namespace: string | null | undefined,
  selectedNamespace: string | null,
): string => (namespace && selectedNamespace === null ? `${namespace}/${name}` : name);

/** Names a task by its key, or else by its id and name. */
export function formatTaskReference(
  task: Pick<ReceivedTask, 'id' | 'namespace' | 'key' | 'name'> | undefined,
  selectedNamespace: string | null,
): string {
  const { id = '', namespace, key, name } = task ?? {};
  const reference = key ? `key:${key}` : `${id} ${name ?? ''}`.trimEnd();
  return escapeControlCharacters(qualifyName(reference, namespace, selectedNamespace));
}

/** Formats the progress of an open attempt, or the HTTP status with an excerpt, or the error if there was no response. */
export function formatAttemptResponse({ result, report, status, excerpt, error }: ReceivedAttempt): string {
  const percent = report?.progress == null ? '' : `${report.progress} %`;
  const progress = `${percent} ${report?.message ?? ''}`.trim();
  if (result === 'open' && progress !== '') return progress;
  return status == null ? (error ?? '') : `${status} ${excerpt ?? ''}`.trim();
}

// LEGACY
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
