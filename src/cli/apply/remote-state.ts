import { runsByHand } from '../../lib/text/by-hand.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { maskUrlCredentials } from '../../tasks/notifications/masked-definition.ts';
import { type ApiClient, type ApiFailure, sendWithRetries } from '../client/api-client.ts';
import type { ReceivedItem } from '../client/received.ts';
import { isRecurring } from '../client/restore-hint.ts';
import { formatSetTag, getTaskSetNames } from '../client/sets.ts';
import { ACTIVE_TASK_STATES, forEachTask, forEachTaskByKey } from '../client/task-requests.ts';
import type { ReceivedTask } from '../client/task-responses.ts';
import { showProgress, type Terminal } from '../terminal.ts';
import type { Assumptions } from './settings-plan.ts';
import type { TaskFileEntry } from './task-files.ts';

type WriteResult = ReceivedItem<'writeTasks'>;
type WriteError = NonNullable<WriteResult['error']>;

/** A scheduled or paused task that exists on the node. */
export interface RemoteTask {
  readonly id: string;
  readonly key: string;
  /** Empty if the task is in no namespace. */
  readonly namespace: string;
  readonly request: string;
  readonly isRecurring: boolean;
  readonly isPaused: boolean;
  readonly isManual: boolean;
}

interface RemoteState {
  readonly ok: true;
  /** Tasks that belong to the sets but are not in the files. No file can list a task without a key, so it is omitted. */
  readonly unlisted: readonly RemoteTask[];
  /** The current JSON of the tasks that would change, by key. */
  readonly present: ReadonlyMap<string, string>;
}

/** Fetches the tasks of the given sets, and the tasks whose keys are in `wanted` regardless of their set. */
export async function fetchRemoteState(
  client: ApiClient,
  keys: ReadonlySet<string>,
  wanted: ReadonlySet<string>,
  sets: ReadonlySet<string>,
): Promise<RemoteState | ApiFailure> {
  const unlisted: RemoteTask[] = [];
  const present = new Map<string, string>();
  for (const set of sets)
    for (const state of ACTIVE_TASK_STATES) {
      const failure = await forEachTask(client, { tag: formatSetTag(set), state }, (task, json) => {
        const key = task.key ?? '';
        if (wanted.has(key)) present.set(key, json());
        if (key !== '' && !keys.has(key)) unlisted.push(toRemoteTask(task));
      });
      if (failure !== null) return failure;
    }
  const missingKeys = [...wanted].filter((key) => !present.has(key));
  const failure = await forEachTaskByKey(client, missingKeys, (key, task) => {
    if (task !== null) present.set(key, task.text);
  });
  if (failure !== null) return failure;
  return { ok: true, unlisted, present };
}

/**
 * Finds tasks that were orphaned by a change of the file's namespace: tasks in other namespaces with the same set tag
 * and key as a task that is about to be created.
 */
export async function findTasksInOtherNamespaces(
  client: ApiClient,
  created: readonly TaskApplyResult[],
  sets: ReadonlySet<string>,
): Promise<{ readonly ok: true; readonly tasks: readonly RemoteTask[] } | ApiFailure> {
  const keys = new Set(created.map(({ task }) => task.key));
  const tasks: RemoteTask[] = [];
  const collect = (item: ReceivedTask): void => {
    const task = toRemoteTask(item);
    if (keys.has(task.key) && task.namespace !== (client.namespace ?? '')) tasks.push(task);
  };
  const unscopedClient = client.withNamespace(null);
  for (const set of keys.size === 0 ? [] : sets)
    for (const state of ACTIVE_TASK_STATES) {
      const failure = await forEachTask(unscopedClient, { tag: formatSetTag(set), state }, collect, collect);
      if (failure !== null) return failure;
    }
  return { ok: true, tasks };
}

/** Equal callbacks have equal summaries. */
const summarizeRequest = ({ callback }: ReceivedTask, url = callback?.url): string =>
  JSON.stringify([url, callback?.body]);

const toRemoteTask = ({ id, key, namespace, ...rest }: ReceivedTask): RemoteTask => ({
  id: id ?? '',
  key: key ?? '',
  namespace: namespace ?? '',
  request: summarizeRequest(rest),
  isRecurring: isRecurring(rest),
  isPaused: rest.state === 'paused',
  isManual: runsByHand(rest),
});

/**
 * Returns the set that currently owns a task, if that set appears neither in the task's definition nor in any of the
 * files. Returns null if the task belongs to no set, because it was created manually or registered by an application.
 * Returns undefined if the task has no other owner.
 */
export function findOwningSet(
  task: TaskFileEntry,
  presentJson: string,
  sets: ReadonlySet<string>,
): string | null | undefined {
  const fileSets = getTaskSetNames(JSON.parse(task.json));
  const remoteSets = getTaskSetNames(JSON.parse(presentJson));
  if (remoteSets.some((set) => sets.has(set) || fileSets.includes(set))) return undefined;
  return remoteSets[0] ?? (fileSets.length === 0 ? undefined : null);
}

export interface RenamedTask {
  readonly from: RemoteTask;
  readonly to: TaskApplyResult;
  /** Whether only the key differs. */
  readonly isIdentical: boolean;
}

/**
 * Limits of rename detection: the number of new tasks that are compared, and the number of unlisted candidates for
 * each.
 */
const NEW_TASKS_COMPARED_MAX = 100;
const RENAME_CANDIDATES_MAX = 100;

const DUE_TIME_FIELDS = ['schedule', 'timezone', 'dst', 'starts_at', 'ends_at', 'except', 'otherwise', 'workdays'];

/**
 * Detects new tasks that have the callback and the due times of an unlisted task. The node does the comparison, in a
 * dry run under the old key. With assumptions, it also compares the next runs, which a paused task lacks.
 */
export async function detectRenamedTasks(
  client: ApiClient,
  created: readonly TaskApplyResult[],
  unlisted: readonly RemoteTask[],
  terminal: Terminal,
  assume: Assumptions = { calendars: [], limits: [] },
): Promise<{ readonly ok: true; readonly renamed: readonly RenamedTask[] } | ApiFailure> {
  const renamed: RenamedTask[] = [];
  const byRequest = Map.groupBy(unlisted, ({ request }) => request);
  const findCandidates = ({ task }: TaskApplyResult): RemoteTask[] => {
    const wanted: ReceivedTask = JSON.parse(task.json);
    // A viewer has read the URL masked.
    const maskedUrl = maskUrlCredentials(wanted.callback?.url ?? '');
    return byRequest.get(summarizeRequest(wanted)) ?? byRequest.get(summarizeRequest(wanted, maskedUrl)) ?? [];
  };
  for (const to of created.filter((one) => findCandidates(one).length > 0).slice(0, NEW_TASKS_COMPARED_MAX)) {
    const candidates = findCandidates(to);
    const probes = candidates
      .slice(0, RENAME_CANDIDATES_MAX)
      .map(({ key }) => ({ ...to.task, key, json: to.task.withKey(key) }));
    const dryRunResult = await sendTaskBatches(client, probes, { dryRun: true, terminal, assume });
    if (!dryRunResult.ok) return dryRunResult;
    const same = dryRunResult.changes.filter(({ task, changed, nextRuns }) => {
      const hasSameRuns = nextRuns === undefined && candidates.some((one) => one.key === task.key && !one.isPaused);
      return !changed.some((field) => field === 'callback' || (!hasSameRuns && DUE_TIME_FIELDS.includes(field)));
    });
    const match = same.find(({ result }) => result === 'unchanged') ?? same[0];
    const from = candidates.find(({ key }) => key === match?.task.key);
    if (from === undefined) continue;
    candidates.splice(candidates.indexOf(from), 1);
    renamed.push({ from, to, isIdentical: match?.result === 'unchanged' });
  }
  return { ok: true, renamed };
}

/** The result of applying one task, or the predicted result in a dry run. */
export interface TaskApplyResult {
  readonly task: TaskFileEntry;
  readonly result: string;
  /** Names of the fields that differ. */
  readonly changed: readonly string[];
  /** Only in a dry run: the paths of the URLs and headers that differ. */
  readonly changedValues?: readonly string[] | undefined;
  /** The task counts as unchanged because it finished so long ago that the node no longer retains it. */
  readonly isPurged?: boolean;
  readonly warnings?: readonly string[];
  readonly droppedRuns?: WriteResult['dropped_runs'];
  /** Only in a dry run, if the change moves runs. */
  readonly nextRuns?: WriteResult['next_runs'];
}

interface BulkSendResult {
  readonly ok: true;
  readonly changes: readonly TaskApplyResult[];
  /** One line per validation error, with its location in the file. */
  readonly refusals: readonly string[];
  /** The tasks that the quota refused, and those that need them as upstream tasks. Each has one line in `refusals`. */
  readonly overQuota: readonly TaskFileEntry[];
  /** The tasks that the node rejected only because they or an upstream task have no runs left, with their errors. */
  readonly past: ReadonlyMap<TaskFileEntry, readonly string[]>;
}

interface BulkSendOptions {
  readonly dryRun: boolean;
  readonly terminal: Terminal;
  readonly assume?: Assumptions | undefined;
}

/**
 * Limits of one bulk request: the maximum number of tasks that a node accepts, and a body size that it parses quickly.
 */
const BATCH_TASKS_MAX = 1_000;
const BATCH_BYTES_MAX = 1_024 * 1_024;

/**
 * Sends the tasks in batches. Upstream tasks must come first. Resending after a failure is safe, because the node
 * reports tasks that it already has as unchanged.
 */
export async function sendTaskBatches(
  client: ApiClient,
  tasks: readonly TaskFileEntry[],
  { dryRun, terminal, assume }: BulkSendOptions,
): Promise<BulkSendResult | ApiFailure> {
  const changes: TaskApplyResult[] = [];
  const refusals: string[] = [];
  const overQuota: TaskFileEntry[] = [];
  const past = new Map<TaskFileEntry, readonly string[]>();
  /** The keys that the earlier requests of a dry run would have written. */
  const unwrittenKeys = new Set<string>();
  /** The keys of the tasks that have no runs left, so that no task can be linked to them. */
  const endedKeys = new Set<string>();
  const label = dryRun ? 'tasks compared' : 'tasks applied';
  using _progress = showProgress(terminal, () => ({
    done: changes.length + refusals.length + past.size,
    total: tasks.length,
    label,
  }));
  for (const batch of splitIntoBatches(tasks)) {
    const neededKeys = batch.flatMap(({ after }) => after).filter((key) => unwrittenKeys.has(key));
    const assumed = formatAssumptions(assume, new Set(neededKeys));
    const body = `{"dry_run":${dryRun},${assumed}"tasks":[${batch.map(({ json }) => json).join(',')}]}`;
    const request = {
      route: 'writeTasks',
      method: 'POST',
      path: '/v1/tasks/bulk',
      body,
      expectedField: 'items',
    } as const;
    const { response } = await sendWithRetries(client, request);
    if (!response.ok) return response;
    for (const [at, task] of batch.entries()) {
      const item = response.json.items?.[at] ?? {};
      const { error = {} } = item;
      const lacksUpstream =
        item.result === 'refused' && task.after.some((key) => overQuota.some((one) => one.key === key));
      if (error.code === 'quota_exceeded' || lacksUpstream) overQuota.push(task);
      const isPast = isPastError(task, error, endedKeys);
      if (isPast || item.over === true) endedKeys.add(task.key);
      else if (dryRun && item.result !== 'unchanged') unwrittenKeys.add(task.key);
      if (item.result !== 'refused') changes.push(toApplyResult(task, item));
      else if (isPast) past.set(task, formatTaskErrors(task, error));
      else refusals.push(...formatTaskErrors(task, error));
    }
  }
  return { ok: true, changes, refusals, overQuota, past };
}

/** Formats the field `assume` of a request, or nothing if there are no assumptions. */
function formatAssumptions(settings: Assumptions | undefined, keys: ReadonlySet<string>): string {
  const assume = keys.size === 0 ? settings : { calendars: [], limits: [], ...settings, keys: [...keys] };
  return assume === undefined ? '' : `"assume":${JSON.stringify(assume)},`;
}

const toApplyResult = (task: TaskFileEntry, item: WriteResult): TaskApplyResult => ({
  task,
  result: item.result ?? '',
  changed: item.changed ?? [],
  changedValues: item.changed_values,
  isPurged: item.over === true,
  warnings: item.warnings ?? [],
  droppedRuns: item.dropped_runs,
  nextRuns: item.next_runs,
});

function isPastError(task: TaskFileEntry, error: WriteError, endedKeys: ReadonlySet<string>): boolean {
  const { code, reason, errors } = error;
  const hasEnded = reason === 'schedule_ended';
  if (code === 'schedule_refused' && errors?.[0]?.path === '/after')
    return hasEnded || task.mayLackUpstream || task.after.some((key) => endedKeys.has(key));
  return code === 'instant_past' || hasEnded;
}

function* splitIntoBatches(tasks: readonly TaskFileEntry[]): Generator<readonly TaskFileEntry[]> {
  let batch: TaskFileEntry[] = [];
  let bytes = 0;
  // A request can assume as many keys as it can have tasks.
  let links = 0;
  for (const task of tasks) {
    const taskBytes = Buffer.byteLength(task.json);
    const isTooLarge = bytes + taskBytes > BATCH_BYTES_MAX || links + task.after.length > BATCH_TASKS_MAX;
    if (batch.length === BATCH_TASKS_MAX || (batch.length > 0 && isTooLarge)) {
      yield batch;
      batch = [];
      bytes = 0;
      links = 0;
    }
    batch.push(task);
    bytes += taskBytes;
    links += task.after.length;
  }
  if (batch.length > 0) yield batch;
}

/**
 * Formats the validation errors of a task. The node identifies an invalid field by a JSON Pointer, which is mapped to a
 * line of the file.
 */
function formatTaskErrors(task: TaskFileEntry, { errors = [], detail = '' }: WriteError): string[] {
  return (errors.length > 0 ? errors : [{ path: '', message: detail }]).map(({ path = '', message = '' }) => {
    const field = path.slice(1).replaceAll('/', '.');
    return `${task.locate(path)}: ${escapeControlCharacters(field === '' ? message : `${field}: ${message}`)}`;
  });
}
