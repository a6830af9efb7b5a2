import { isDeepStrictEqual } from 'node:util';
import { parse as parseToml, TomlDate, TomlError } from 'smol-toml';
import { isMap, isNode, isSeq } from 'yaml';
import { plainLineEnds, UNDECODED } from '../../decoded-text.ts';
import { isNamespace, NAMESPACE_FORMAT_MESSAGE } from '../../http/namespaces.ts';
import { ok, type Result, refused } from '../../result.ts';
import { tokenize } from '../../schedule/cron-line.ts';
import { parseSchedule } from '../../schedule/parse.ts';
import { normalizeScheduleText } from '../../schedule/plain-text.ts';
import { isRelativeSchedule } from '../../schedule/relative.ts';
import { tagOfSet } from '../client/sets.ts';
import { plainToml, tomlHint } from '../spelling.ts';
import { printable } from '../terminal.ts';
import { jsonFault, readValue, readYamlText } from '../yaml-text.ts';
import { manifestInWords } from './kubernetes.ts';
import { withoutFences } from './pasted-yaml.ts';

/** One task of a file, ready to be sent. */
export interface FileTask {
  readonly key: string;
  /** The body of the create request, as JSON text. */
  readonly json: string;
  /** The same body with another key. */
  readonly withKey: (key: string) => string;
  /** The URL of its callback; empty if there is none. */
  readonly url: string;
  /** The place of the task, such as `tasks.yaml:12`, or of the field that the JSON Pointer names. */
  readonly where: (pointer?: string) => string;
}

interface TaskFile {
  /** Null if the file names none. */
  readonly namespace: string | null;
  /** The set that the tasks belong to; null if they belong to none. */
  readonly set: string | null;
  readonly tasks: readonly FileTask[];
}

const TOP_FIELDS = ['namespace', 'set', 'defaults', 'tasks'];

/**
 * Reads the tasks of a file in YAML, JSON or TOML. The file is a list of tasks, or an object with the list in `tasks`
 * and optionally `namespace`, `set` and `defaults`. A file with a single task may be just that task. Each problem is
 * one line that begins with its place. `givenSet` takes precedence over the `set` in the file.
 */
export function readTaskFile(
  file: string,
  given: string,
  givenSet: string | null,
): Result<TaskFile, readonly string[]> {
  const text = withoutFences(given);
  const name = file === '-' ? 'standard input' : printable(file);
  const undecoded = text.indexOf(UNDECODED);
  if (undecoded >= 0) {
    const line = text.slice(0, undecoded).split('\n').length;
    return refused([`${name}:${line}: this is not UTF-8: save the file as UTF-8`]);
  }
  const parsed = READERS[formatOf(file, text)](name, text);
  if (!parsed.ok) return refused([parsed.error]);
  const { namespace = null, set = null, defaults = {}, ...unknown } = parsed.value.top;
  const problems = Object.keys(unknown).map(
    (field) => `${name}: "${printable(field)}" is not known next to "tasks"; allowed: ${TOP_FIELDS.join(', ')}`,
  );
  for (const [field, value] of Object.entries({ namespace, set }))
    if (value !== null && typeof value !== 'string') problems.push(`${name}: "${field}" must be text`);
  const within = typeof namespace === 'string' ? namespace : null;
  if (within !== null && !isNamespace(within)) problems.push(`${name}: "namespace" ${NAMESPACE_FORMAT_MESSAGE}`);
  if (!isFields(defaults)) problems.push(`${name}: "defaults" must be an object with fields of a task`);
  const inSet = givenSet ?? (typeof set === 'string' ? set : null);
  const tasks: FileTask[] = [];
  for (const task of parsed.value.tasks.flatMap(itemsOf)) {
    const ready = readyTask(name, task, isFields(defaults) ? defaults : {}, inSet);
    if (ready.ok) tasks.push(ready.value);
    else problems.push(ready.error);
  }
  return problems.length > 0 ? refused(problems) : ok({ namespace: within, set: inSet, tasks });
}

const READERS = {
  json: readJson,
  toml: (name: string, text: string) => readToml(name, plainLineEnds(text)),
  yaml: (name: string, text: string) => readYaml(name, plainLineEnds(text)),
};

/** Decides by the file's extension, and without a known extension by the first lines of the text. */
function formatOf(file: string, text: string): keyof typeof READERS {
  const [, extension = ''] = /\.(json|toml|ya?ml)$/i.exec(file) ?? [];
  if (extension !== '') return /^y/i.test(extension) ? 'yaml' : (extension.toLowerCase() as 'json' | 'toml');
  if (/^\s*(?:#.*\n\s*)*(?:\[\[?\s*\w+\s*\]|[\w-]+\s*=)/.test(text)) return 'toml';
  return /^\s*(?:\[\s*)?\{\s*"/.test(text) ? 'json' : 'yaml';
}

function readyTask(
  name: string,
  { value, bodyText, lineOf }: ParsedTask,
  defaults: Fields,
  set: string | null,
): Result<FileTask, string> {
  const where = (pointer = '') => `${name}:${lineOf(pointer.split('/').slice(1))}`;
  if (!isFields(value))
    return refused(`${where()}: a task must be an object with fields such as "key", "schedule" and "callback"`);
  const manifest = manifestInWords(value);
  if (manifest !== null) return refused(`${where()}: ${manifest}`);
  const fields = merged(defaults, value);
  const { key } = fields;
  if (typeof key !== 'string' || key === '')
    return refused(
      `${where('/key')}: the task needs a "key": a text that identifies it when the file is applied again`,
    );
  if (typeof fields.schedule === 'string' && isRelativeSchedule(tokenize(normalizeScheduleText(fields.schedule))))
    return refused(
      `${where('/schedule')}: "${printable(fields.schedule)}" counts from now, and a file is applied again and again: write an instant such as 2027-03-14T07:00:00Z`,
    );
  const body = bodyJsonOf(value, fields) ?? bodyText;
  const fault = body === null || body === bodyText ? null : jsonFault(body);
  if (fault !== null) return refused(`${where('/callback/body_json')}: callback.body_json must be JSON: ${fault.what}`);
  const { tags = [] } = fields;
  const tagged =
    set !== null && Array.isArray(tags) ? { ...fields, tags: [...new Set([...tags, tagOfSet(set)])] } : fields;
  const withKey = (other: string) => jsonOf({ ...tagged, key: other }, body);
  const { callback } = fields;
  const url = isFields(callback) && typeof callback.url === 'string' ? callback.url : '';
  return ok({ key, json: withKey(key), withKey, url, where });
}

/** The instant after which a task has no more runs. Null if it has none, or is still to come. */
export function endOf({ json }: FileTask): string | null {
  const { schedule, timezone = 'UTC', ends_at: endsAt } = JSON.parse(json) as Fields;
  const parsed = parseSchedule(String(schedule), { timezone: String(timezone), dst: 'once', nowMs: 0, seed: '' });
  const lastMs = parsed.ok && parsed.value.kind === 'once' ? parsed.value.atMs : Date.parse(String(endsAt));
  return lastMs < Date.now() ? new Date(lastMs).toISOString() : null;
}

/**
 * `callback`, its headers and `retry` are merged field by field, so a file can state the target or a header once for
 * all tasks.
 */
function merged(defaults: Fields, task: Fields): Fields {
  const all: Record<string, unknown> = { ...defaults };
  for (const [field, value] of Object.entries(task)) {
    const common = all[field];
    all[field] = field !== 'body' && isFields(common) && isFields(value) ? merged(common, value) : value;
  }
  return all;
}

/** `body_json` is for bodies that the format of the file cannot say. A `body` of the task itself takes precedence. */
function bodyJsonOf({ callback: own }: Fields, { callback }: Fields): string | null {
  const json = isFields(callback) && !(isFields(own) && 'body' in own) ? callback.body_json : undefined;
  return json === undefined ? null : String(json);
}

/** A body that is written as JSON is sent character for character, so that `1.0` and long numbers do not change. */
function jsonOf(fields: Fields, bodyText: string | null): string {
  const { callback, schedule, ...others } = fields;
  // A file may give an instant in unix seconds as a number, but the API expects a text.
  const isNumber = typeof schedule === 'number' || typeof schedule === 'bigint';
  const task = textOf({ ...others, schedule: isNumber ? String(schedule) : schedule });
  if (!isFields(callback)) return withMember(task, 'callback', textOf(callback ?? null));
  const { body, body_json: _, ...request } = callback;
  const written = bodyText ?? (body === undefined ? null : textOf(body));
  return withMember(
    task,
    'callback',
    written === null ? textOf(request) : withMember(textOf(request), 'body', written),
  );
}

const withMember = (object: string, name: string, value: string): string =>
  `${object.slice(0, -1)}${object === '{}' ? '' : ','}"${name}":${value}}`;

/** Every Node version that xcron supports has `JSON.rawJSON`, but TypeScript's library does not declare it yet. */
const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => unknown };

const textOf = (value: unknown): string =>
  JSON.stringify(value, (_, inner: unknown) => (typeof inner === 'bigint' ? rawJSON(String(inner)) : inner));

export type Fields = Readonly<Record<string, unknown>>;

export const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** The content of a file of tasks, in the same form for all formats. */
interface ParsedFile {
  /** The fields next to the list of tasks, such as `set` and `defaults`. */
  readonly top: Fields;
  readonly tasks: readonly ParsedTask[];
}

interface ParsedTask {
  readonly value: unknown;
  /** The callback's body exactly as it is written in the file, if it is written as JSON; otherwise null. */
  readonly bodyText: string | null;
  /** The line of a field, given the names that lead to it. An empty path gives the line of the task itself. */
  readonly lineOf: (path: readonly string[]) => number;
}

/** `kubectl get -o yaml` prints several manifests as one, of the kind List. */
function itemsOf(task: ParsedTask): readonly ParsedTask[] {
  const { kind, items } = isFields(task.value) ? task.value : {};
  if (kind !== 'List' || !Array.isArray(items)) return [task];
  return items.map((value: unknown, at) => ({
    value,
    bodyText: null,
    lineOf: (path) => task.lineOf(['items', String(at), ...path]),
  }));
}

/** Reads tasks from TOML. Each task is a `[[tasks]]` table. */
function readToml(name: string, text: string): Result<ParsedFile, string> {
  const lines = text.split('\n');
  let table: Record<string, unknown>;
  try {
    table = parseToml(plainToml(text), { integersAsBigInt: 'asNeeded' });
  } catch (error) {
    if (!(error instanceof TomlError))
      return refused(`${name}: ${error instanceof Error ? error.message : String(error)}`);
    const [message = ''] = error.message.split('\n');
    return refused(`${name}:${error.line}: ${message}${tomlHint(lines[error.line - 1] ?? '')}`);
  }
  const { tasks = [], ...top } = withTexts(table) as Record<string, unknown>;
  if (!Array.isArray(tasks)) return refused(`${name}: write each task below a line [[tasks]]`);
  // The parser keeps no line numbers. So a task is located by its heading, and a field by the line that assigns it.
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
      return { value: withNullUrl(value), bodyText: null, lineOf };
    }),
  });
}

/** TOML has no null. So `on_failure = {}` says that nothing is called. */
const withNullUrl = (task: unknown): unknown =>
  isFields(task) && isDeepStrictEqual(task.on_failure, {}) ? { ...task, on_failure: { url: null } } : task;

/** TOML has its own type for dates, but the API expects texts. */
function withTexts(value: unknown): unknown {
  if (value instanceof TomlDate) return value.toISOString();
  if (Array.isArray(value)) return value.map(withTexts);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, withTexts(inner)]));
}

/**
 * JSON is a part of YAML 1.2, whose reader knows the lines, and finds names that are used twice. But it would also take
 * what is nearly JSON, and read something else.
 */
function readJson(name: string, text: string): Result<ParsedFile, string> {
  const fault = jsonFault(text);
  // YAML's reader does not know the line ends of old Macs.
  return fault === null
    ? readYaml(name, text.replace(/\r(?!\n)/g, '\n'))
    : refused(`${name}:${fault.line}:${fault.column}: this is not JSON: ${fault.what}`);
}

function readYaml(name: string, written: string): Result<ParsedFile, string> {
  const read = readYamlText(written, { intAsBigInt: true });
  if (!read.ok) return refused(`${name}:${read.error.line}: ${read.error.what}`);
  const { documents, text, lineAt } = read.value;
  let top: Fields | null = null;
  const tasks: ParsedTask[] = [];
  const addTask = (node: unknown, value: unknown): void => {
    tasks.push({ value, bodyText: bodyTextOf(node, text), lineOf: (path) => lineAt(node, path) });
  };
  for (const document of documents) {
    const root = document.contents;
    const value = readValue(document);
    if (!value.ok) return refused(`${name}: ${value.error}`);
    // A document separator at the beginning or end of a file creates an empty document.
    if (value.value === null) continue;
    const list = isMap(root) && root.has('tasks') ? root.get('tasks', true) : root;
    const values = isFields(value.value) && list !== root ? value.value.tasks : value.value;
    if (list !== root) {
      const own = withoutTasks(value.value as Fields);
      if (top !== null && !isDeepStrictEqual(top, own))
        return refused(
          `${name}:${lineAt(root)}: what stands next to "tasks" differs from the document before: use a file for each`,
        );
      top = own;
    }
    if (isSeq(list)) for (const [at, item] of list.items.entries()) addTask(item, (values as readonly unknown[])[at]);
    else if (list === root) addTask(root, values);
    else return refused(`${name}:${lineAt(list)}: "tasks" must be a list`);
  }
  return ok({ top: top ?? {}, tasks });
}

const withoutTasks = ({ tasks: _, ...others }: Fields): Fields => others;

/** Null if the body is not written as JSON. The body is then converted from its parsed value. */
function bodyTextOf(task: unknown, text: string): string | null {
  const callback = isMap(task) ? task.get('callback', true) : undefined;
  const body = isMap(callback) ? callback.get('body', true) : undefined;
  if (!isNode(body) || !body.range) return null;
  const written = text.slice(body.range[0], body.range[1]);
  return jsonFault(written) === null ? written : null;
}
