import { isDeepStrictEqual } from 'node:util';
import { parse as parseToml, TomlDate, TomlError } from 'smol-toml';
import { isMap, isNode, isSeq } from 'yaml';
import { isNamespace, NAMESPACE_FORMAT_MESSAGE } from '../../api/http/namespaces.ts';
import { isRecord } from '../../lib/base/is-record.ts';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { normalizeToml, suggestTomlFix } from '../../lib/text/did-you-mean.ts';
import { normalizeLineEndings } from '../../lib/text/text-encoding.ts';
import { escapeControlCharacters, truncateText } from '../../lib/text/untrusted-text.ts';
import { tokenize } from '../../schedule/cron/cron-expression.ts';
import { isManual } from '../../schedule/cron/expressions.ts';
import { parseTimestamp } from '../../schedule/instant.ts';
import { normalizeScheduleText } from '../../schedule/normalize-text.ts';
import { parseSchedule } from '../../schedule/parse.ts';
import { isRelativeSchedule } from '../../schedule/relative.ts';
import { formatSetTag } from '../client/sets.ts';
import { getJsonField } from '../file-fields.ts';
import { describeJsonError, documentToValue, jsonToYaml, parseYamlText } from '../yaml-parser.ts';
import { stripCodeFences } from './pasted-yaml.ts';
import { SETTING_SECTIONS } from './section-names.ts';

/** A task read from a task file, ready to be sent to the node. */
export interface TaskFileEntry {
  readonly key: string;
  /** The namespace that the task itself names, or null. */
  readonly namespace: string | null;
  /** The body of the create request, as JSON text. */
  readonly json: string;
  /** Returns the same request body with a different key. */
  readonly withKey: (key: string) => string;
  /** The keys of its upstream tasks. The node reports an invalid value. */
  readonly after: readonly string[];
  /** Set by `if_upstream_missing: skip`, which only task files have. */
  readonly mayLackUpstream: boolean;
  /** Returns the location of the task, such as `tasks.yaml:12`, or of the field that a JSON Pointer identifies. */
  readonly locate: (pointer?: string) => string;
}

/** A top-level field that holds calendars or settings. */
export interface FileSection {
  readonly file: string;
  readonly name: string;
  readonly value: unknown;
}

interface TaskFile {
  readonly sections: readonly FileSection[];
  /** The namespace of the tasks, or null if the file specifies none. */
  readonly namespace: string | null;
  /** The set that the tasks belong to, or null if they belong to no set. */
  readonly set: string | null;
  readonly tasks: readonly TaskFileEntry[];
}

export interface LoadedTaskFiles {
  readonly tasks: readonly TaskFileEntry[];
  readonly sections: readonly FileSection[];
  readonly namespace: string | null;
  readonly sets: ReadonlySet<string>;
  readonly problems: readonly string[];
}

const TOP_FIELDS = ['namespace', 'set', 'defaults', 'tasks', ...SETTING_SECTIONS];

/**
 * Parses a task file in YAML, JSON, NDJSON or TOML. The file is a list of tasks, a single task, or an object with the list in
 * `tasks` and optional `namespace`, `set`, `defaults` and settings. Each error is one line that starts with its
 * location. `givenSet` overrides the `set` in the file.
 */
export function parseTaskFile(
  file: string,
  source: string,
  givenSet: string | null,
): Result<TaskFile, readonly string[]> {
  const text = stripCodeFences(source);
  const name = file === '-' ? 'standard input' : escapeControlCharacters(file);
  const parsed = PARSERS[detectFormat(file, text)](name, text);
  if (!parsed.ok) return refused([parsed.error]);
  const { namespace = null, set = null, defaults = {}, ...others } = parsed.value.top;
  const sections = SETTING_SECTIONS.filter((section) => others[section] != null).map((section) => ({
    file: name,
    name: section,
    value: JSON.parse(stringifyWithBigInt(others[section])) as unknown,
  }));
  const problems = Object.keys(others)
    .filter((field) => !TOP_FIELDS.includes(field))
    .map(
      (field) =>
        `${name}: "${escapeControlCharacters(field)}" is not a known top-level field; allowed: ${TOP_FIELDS.join(', ')}`,
    );
  for (const [field, value] of Object.entries({ namespace, set }))
    if (value !== null && typeof value !== 'string') problems.push(`${name}: "${field}" must be a string`);
  const fileNamespace = typeof namespace === 'string' ? namespace : null;
  if (fileNamespace !== null && !isNamespace(fileNamespace))
    problems.push(`${name}: "namespace" ${NAMESPACE_FORMAT_MESSAGE}`);
  if (!isRecord(defaults)) problems.push(`${name}: "defaults" must be an object with task fields`);
  const effectiveSet = givenSet ?? (typeof set === 'string' ? set : null);
  const tasks: TaskFileEntry[] = [];
  for (const task of parsed.value.tasks.flatMap(expandKubernetesList)) {
    const prepared = prepareTask(name, task, isRecord(defaults) ? defaults : {}, effectiveSet);
    if (prepared.ok) tasks.push(prepared.value);
    else problems.push(prepared.error);
  }
  return problems.length > 0 ? refused(problems) : ok({ namespace: fileNamespace, set: effectiveSet, tasks, sections });
}

const PARSERS = {
  json: parseJsonFile,
  toml: (name: string, text: string) => parseTomlFile(name, normalizeLineEndings(text)),
  yaml: (name: string, text: string) => parseYamlFile(name, normalizeLineEndings(text)),
};

/** Detects the format from the file extension, or from the first lines of the text if the extension is unknown. */
function detectFormat(file: string, text: string): keyof typeof PARSERS {
  const [, extension = ''] = /\.(ndjson|jsonl?|toml|ya?ml)$/i.exec(file) ?? [];
  if (/json/i.test(extension)) return 'json';
  if (extension !== '') return /^y/i.test(extension) ? 'yaml' : 'toml';
  if (/^\s*(?:#.*\n\s*)*(?:\[\[?\s*\w+\s*\]|[\w-]+\s*=)/.test(text)) return 'toml';
  return /^\s*(?:\[\s*)?\{\s*"/.test(text) ? 'json' : 'yaml';
}

function prepareTask(
  name: string,
  { value, bodyText, lineOf }: ParsedTask,
  defaults: JsonObject,
  set: string | null,
): Result<TaskFileEntry, string> {
  const locate = (pointer = '') => `${name}:${lineOf(pointer.split('/').slice(1))}`;
  if (!isRecord(value))
    return refused(`${locate()}: a task must be an object with fields such as "key", "schedule" and "callback"`);
  const manifest = describeKubernetesManifest(value);
  if (manifest !== null) return refused(`${locate()}: ${manifest}`);
  const { namespace = null, if_upstream_missing: ifMissing = null, ...fields } = mergeDefaults(defaults, value);
  if (ifMissing !== null && ifMissing !== 'skip')
    return refused(`${locate('/if_upstream_missing')}: "if_upstream_missing" can only be "skip"`);
  if (namespace !== null && (typeof namespace !== 'string' || !isNamespace(namespace)))
    return refused(`${locate('/namespace')}: "namespace" ${NAMESPACE_FORMAT_MESSAGE}`);
  const { key } = fields;
  if (typeof key !== 'string' || key === '')
    return refused(
      `${locate('/key')}: the task needs a "key": a string that identifies it when the file is applied again`,
    );
  if (typeof fields.schedule === 'string' && isRelativeSchedule(tokenize(normalizeScheduleText(fields.schedule))))
    return refused(
      `${locate('/schedule')}: "${escapeControlCharacters(fields.schedule)}" is relative to the current time, but a file is applied repeatedly: use a timestamp such as 2027-03-14T07:00:00Z`,
    );
  const body = bodyJsonOf(value, fields) ?? bodyText;
  const syntaxError = body === null || body === bodyText ? null : describeJsonError(body);
  if (syntaxError !== null)
    return refused(`${locate('/callback/body_json')}: callback.body_json must be JSON: ${syntaxError.message}`);
  const { tags = [] } = fields;
  const tagged =
    set !== null && Array.isArray(tags) ? { ...fields, tags: [...new Set([...tags, formatSetTag(set)])] } : fields;
  const withKey = (other: string) => serializeTask({ ...tagged, key: other }, body);
  const after = Array.isArray(fields.after) ? fields.after.filter((one) => typeof one === 'string') : [];
  return ok({ key, namespace, json: withKey(key), withKey, after, mayLackUpstream: ifMissing === 'skip', locate });
}

/**
 * Returns the instant after which a task has no more runs, or null if the task has no end or the end is in the future.
 */
export function findPastEndTime({ json }: TaskFileEntry): string | null {
  const { schedule, timezone = 'UTC', ends_at: endsAt } = JSON.parse(json) as JsonObject;
  const parsed = parseSchedule(String(schedule), { timezone: String(timezone), dst: 'once', nowMs: 0, seed: '' });
  if (parsed.ok && isManual(parsed.value)) return null;
  const lastMs = parsed.ok && parsed.value.kind === 'once' ? parsed.value.atMs : parseTimestamp(String(endsAt));
  return lastMs !== null && lastMs < Date.now() ? new Date(lastMs).toISOString() : null;
}

/**
 * Merges the defaults into a task. `callback`, its headers and `retry` are merged field by field, so a file can specify
 * the target or a header once for all tasks.
 */
function mergeDefaults(defaults: JsonObject, task: JsonObject): JsonObject {
  const all: Record<string, unknown> = { ...defaults };
  for (const [field, value] of Object.entries(task)) {
    const common = all[field];
    all[field] = field !== 'body' && isRecord(common) && isRecord(value) ? mergeDefaults(common, value) : value;
  }
  return all;
}

/**
 * Returns `body_json`, which holds a body that the file format cannot represent. A `body` on the task itself takes
 * precedence.
 */
function bodyJsonOf({ callback: own }: JsonObject, { callback }: JsonObject): string | null {
  const json = isRecord(callback) && !(isRecord(own) && 'body' in own) ? callback.body_json : undefined;
  return json === undefined ? null : String(json);
}

/**
 * Serializes a task as a create request. A body that is written as JSON is sent verbatim, so that `1.0` and long
 * numbers are preserved.
 */
function serializeTask(fields: JsonObject, bodyText: string | null): string {
  const { callback, schedule, ...rest } = fields;
  // A file may give a Unix timestamp as a number, but the API expects a string.
  const isNumber = typeof schedule === 'number' || typeof schedule === 'bigint';
  const task = stringifyWithBigInt({ ...rest, schedule: isNumber ? String(schedule) : schedule });
  if (!isRecord(callback)) return appendJsonMember(task, 'callback', stringifyWithBigInt(callback ?? null));
  const { body, body_json: _, ...request } = callback;
  const written = bodyText ?? (body === undefined ? null : stringifyWithBigInt(body));
  const head = stringifyWithBigInt(request);
  return appendJsonMember(task, 'callback', written === null ? head : appendJsonMember(head, 'body', written));
}

const appendJsonMember = (object: string, name: string, value: string): string =>
  `${object.slice(0, -1)}${object === '{}' ? '' : ','}"${name}":${value}}`;

const stringifyWithBigInt = (value: unknown): string =>
  JSON.stringify(value, (_, inner: unknown) => (typeof inner === 'bigint' ? JSON.rawJSON(String(inner)) : inner));

export type JsonObject = Readonly<Record<string, unknown>>;

/** The parsed content of a task file, independent of the file format. */
interface ParsedFile {
  /** The top-level fields other than `tasks`, such as `set` and `defaults`. */
  readonly top: JsonObject;
  readonly tasks: readonly ParsedTask[];
}

interface ParsedTask {
  readonly value: unknown;
  /** The source text of the callback body if it is written as JSON, otherwise null. */
  readonly bodyText: string | null;
  /** Returns the line number of the field at a path. An empty path gives the line of the task itself. */
  readonly lineOf: (path: readonly string[]) => number;
}

/** Expands a Kubernetes manifest of kind List, in which `kubectl get -o yaml` wraps multiple manifests. */
function expandKubernetesList(task: ParsedTask): readonly ParsedTask[] {
  const { kind, items } = isRecord(task.value) ? task.value : {};
  if (kind !== 'List' || !Array.isArray(items)) return [task];
  return items.map((value: unknown, at) => ({
    value,
    bodyText: null,
    lineOf: (path) => task.lineOf(['items', String(at), ...path]),
  }));
}

/** Parses a TOML task file. Each task is a `[[tasks]]` table. */
function parseTomlFile(name: string, text: string): Result<ParsedFile, string> {
  const lines = text.split('\n');
  let table: Record<string, unknown>;
  try {
    table = parseToml(normalizeToml(text), { integersAsBigInt: 'asNeeded' });
  } catch (error) {
    if (!(error instanceof TomlError))
      return refused(`${name}: ${error instanceof Error ? error.message : String(error)}`);
    const [message = ''] = error.message.split('\n');
    return refused(`${name}:${error.line}: ${message}${suggestTomlFix(lines[error.line - 1] ?? '')}`);
  }
  const { tasks = [], ...top } = convertDatesToStrings(table) as Record<string, unknown>;
  if (!Array.isArray(tasks)) return refused(`${name}: put each task under a [[tasks]] header`);
  // The TOML parser provides no line numbers, so a task is located by its table header, and a field by the line that
  // assigns it.
  const headings = lines.flatMap((line, index) => (/^\s*\[\[\s*["']?tasks["']?\s*\]\]/.test(line) ? [index] : []));
  return ok({
    top,
    tasks: tasks.map((value, at) => {
      const begin = headings[at] ?? 0;
      const end = headings[at + 1] ?? lines.length;
      const lineOf = ([field]: readonly string[]) => {
        const found = lines
          .slice(begin, end)
          .findIndex((line) => field !== undefined && line.trimStart().startsWith(field));
        return begin + Math.max(found, 0) + 1;
      };
      return { value: convertEmptyOnFailure(value), bodyText: null, lineOf };
    }),
  });
}

/** TOML has no null, so `on_failure = {}` stands for a null URL, which disables the failure callback. */
const convertEmptyOnFailure = (task: unknown): unknown =>
  isRecord(task) && isDeepStrictEqual(task.on_failure, {}) ? { ...task, on_failure: { url: null } } : task;

/** Converts TOML dates to ISO strings, which the API expects. */
function convertDatesToStrings(value: unknown): unknown {
  if (value instanceof TomlDate) return value.toISOString();
  if (Array.isArray(value)) return value.map(convertDatesToStrings);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, convertDatesToStrings(inner)]));
}

/**
 * Parses a JSON task file with the YAML parser, which provides line numbers and detects duplicate keys (JSON is a
 * subset of YAML 1.2). The text is validated as JSON first, because the YAML parser accepts almost-valid JSON and gives
 * it a different meaning.
 */
function parseJsonFile(name: string, text: string): Result<ParsedFile, string> {
  const yaml = jsonToYaml(text);
  return yaml.ok
    ? parseYamlFile(name, yaml.value)
    : refused(`${name}:${yaml.error.line}:${yaml.error.column}: this is not JSON: ${yaml.error.message}`);
}

function parseYamlFile(name: string, source: string): Result<ParsedFile, string> {
  const read = parseYamlText(source, { intAsBigInt: true });
  if (!read.ok) return refused(`${name}:${read.error.line}: ${read.error.message}`);
  const { documents, text, lineAt } = read.value;
  let top: JsonObject | null = null;
  const tasks: ParsedTask[] = [];
  const addTask = (node: unknown, value: unknown): void => {
    tasks.push({ value, bodyText: bodyTextOf(node, text), lineOf: (path) => lineAt(node, path) });
  };
  for (const document of documents) {
    const root = document.contents;
    const value = documentToValue(document);
    if (!value.ok) return refused(`${name}: ${value.error}`);
    // A document separator at the beginning or end of a file creates an empty document.
    if (value.value === null) continue;
    const hasTopFields = isMap(root) && ['tasks', ...SETTING_SECTIONS].some((field) => root.has(field));
    const list = hasTopFields ? root.get('tasks', true) : root;
    const values = isRecord(value.value) && list !== root ? value.value.tasks : value.value;
    if (list !== root) {
      const own = omitTasks(value.value as JsonObject);
      if (top !== null && !isDeepStrictEqual(top, own))
        return refused(
          `${name}:${lineAt(root)}: the top-level fields other than "tasks" differ from the previous document: use a separate file for each`,
        );
      top = own;
    }
    if (isSeq(list)) for (const [at, item] of list.items.entries()) addTask(item, (values as readonly unknown[])[at]);
    else if (list === root) addTask(root, values);
    else if (list !== undefined) return refused(`${name}:${lineAt(list)}: "tasks" must be a list`);
  }
  return ok({ top: top ?? {}, tasks });
}

const omitTasks = ({ tasks: _, ...rest }: JsonObject): JsonObject => rest;

/**
 * Returns the source text of the callback body, or null if it is not written as JSON. In that case the body is
 * serialized from its parsed value.
 */
function bodyTextOf(task: unknown, text: string): string | null {
  const callback = isMap(task) ? task.get('callback', true) : undefined;
  const body = isMap(callback) ? callback.get('body', true) : undefined;
  if (!isNode(body) || !body.range) return null;
  const written = text.slice(body.range[0], body.range[1]);
  return describeJsonError(written) === null ? written : null;
}

const KIND_SHOWN_CHARS_MAX = 200;

/**
 * Returns an error message that names the kind of a Kubernetes manifest and suggests what to do with it. Returns null
 * if the value is not a manifest.
 */
function describeKubernetesManifest(manifest: unknown): string | null {
  const kind = getJsonField(manifest, 'kind');
  if (typeof getJsonField(manifest, 'apiVersion') !== 'string' || typeof kind !== 'string') return null;
  return kind === 'CronJob'
    ? 'this is a Kubernetes CronJob: "xcron task import" converts it to a task'
    : `this is a Kubernetes ${escapeControlCharacters(truncateText(kind, KIND_SHOWN_CHARS_MAX))}, not a task: remove it from the file`;
}
