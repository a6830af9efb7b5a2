import { stringify as tomlOf } from 'smol-toml';
import { type ScalarTag, type Tags, stringify as yamlOf } from 'yaml';
import { printDuration } from '../../duration.ts';
import { rawJsonAt } from '../../http/requests/json-body.ts';
import { TASK_FIELD_ENTRIES } from '../../tasks/fields/task-fields.ts';
import { DEFAULT_RETRY } from '../../tasks/limits.ts';
import { type Asked, EXIT, type ExitCode } from '../action.ts';
import { openClient, type ServerOptions, sayFailure } from '../client/server-options.ts';
import { tagOfSet } from '../client/sets.ts';
import { member, text } from '../client/task-answer.ts';
import { eachTask, LIVING } from '../client/task-requests.ts';
import { listed, printable } from '../terminal.ts';
import { type Fields, isFields, readTaskFile } from './task-files.ts';

export interface ExportOptions extends ServerOptions {
  readonly set?: string;
  readonly tag?: string;
  readonly format: FileFormat;
}

/**
 * `xcron export`: prints the scheduled and paused tasks as a file for `xcron apply`. Applying that file changes
 * nothing. A file has one namespace, so tasks of others are left out, and named.
 */
export async function exportTasks(options: ExportOptions, asked: Asked): Promise<ExitCode> {
  const { terminal } = asked;
  const { set, format } = options;
  const client = openClient(options, asked);
  if (client === null) return EXIT.usage;
  const tag = set === undefined ? options.tag : tagOfSet(set);
  const tasks: ExportedTask[] = [];
  const others = new Set<string>();
  let unkeyed = 0;
  for (const state of LIVING) {
    const take = (task: unknown, json: () => string): void => {
      if (text(task, 'key') === '') unkeyed += 1;
      else tasks.push(exportedTask(task, rawJsonAt(json(), ['callback', 'body']), set ?? null));
    };
    const failure = await eachTask(client, { tag, state }, take, (task) => void others.add(text(task, 'namespace')));
    if (failure !== null) return sayFailure(terminal, failure);
  }
  const written = tasks.map((task) => inFormat(task, format));
  const { namespace } = client;
  const top = { ...(namespace === null ? {} : { namespace }), ...(set === undefined ? {} : { set }) };
  terminal.out(printTasks(written, top, format).trimEnd());
  if (unkeyed > 0)
    terminal.err(`${unkeyed} tasks were left out because they have no key: "xcron task update ID --key KEY" sets one`);
  if (others.size > 0)
    terminal.err(
      `the tasks of these namespaces were left out: ${listed([...others].sort().map(printable))}. "xcron export --namespace NAME" prints those of one`,
    );
  return EXIT.done;
}

/** Prints tasks as files that `xcron apply` reads. */
export const FILE_FORMATS = ['yaml', 'json', 'toml'] as const;
type FileFormat = (typeof FILE_FORMATS)[number];

interface ExportedTask {
  readonly key: string;
  /** The fields of a create request, without those that have their default value, and without the callback's body. */
  readonly fields: Fields & { readonly callback: Fields };
  /** The body as JSON, exactly as the node keeps it. Null if there is no body. */
  readonly body: string | null;
}

/** Fields that the API returns for a task, but does not accept when a task is created. */
const OF_THE_NODE = [
  ...['id', 'state', 'version', 'next_at', 'last_scheduled_at', 'run_count', 'open_executions', 'last_run'],
  ...['namespace', 'backfills'],
  ...['created_at', 'updated_at', 'finished_at'],
];

export const DEFAULTS: Fields = {
  name: null,
  tags: [],
  timezone: null,
  dst: 'once',
  ...Object.fromEntries(TASK_FIELD_ENTRIES.map(([name, { show, defaultValue }]) => [name, show(defaultValue)])),
  method: 'POST',
  headers: {},
  retry: {
    attempts: DEFAULT_RETRY.attempts,
    backoff: printDuration(DEFAULT_RETRY.backoffMs),
    backoff_max: printDuration(DEFAULT_RETRY.backoffMaxMs),
  },
};

function exportedTask(answer: unknown, body: string | null, set: string | null): ExportedTask {
  const { key: _, callback, tags, ...others } = isFields(answer) ? answer : {};
  const { body: __, ...request } = isFields(callback) ? callback : {};
  const kept = Array.isArray(tags) ? tags.filter((tag) => set === null || tag !== tagOfSet(set)) : [];
  const own = Object.entries(others).filter(([name]) => !OF_THE_NODE.includes(name));
  const key = text(answer, 'key');
  const fields = { key, ...withoutDefaults({ ...Object.fromEntries(own), tags: kept }) };
  return { key, fields: { ...fields, callback: withoutDefaults(request) }, body };
}

const withoutDefaults = (fields: Fields): Fields =>
  Object.fromEntries(
    Object.entries(fields).filter(
      ([name, value]) => value !== null && JSON.stringify(value) !== JSON.stringify(member(DEFAULTS, name)),
    ),
  );

/**
 * A body that the format cannot say is written as a text with its JSON. That keeps line breaks and names that are used
 * twice, and in TOML also `null` and `1.0`. Only the reader knows what it misses, so it is asked.
 */
function inFormat(task: ExportedTask, format: FileFormat): ExportedTask {
  const { fields, body } = task;
  if (body === null) return task;
  // Most bodies are as `JSON.stringify` writes them. That holds nothing which only JSON could say.
  if (format !== 'toml' && JSON.stringify(JSON.parse(body)) === body) return task;
  if (bodyReadBack(body, format) === body) return task;
  return { ...task, fields: { ...fields, callback: { ...fields.callback, body_json: body } }, body: null };
}

function bodyReadBack(body: string, format: FileFormat): string | null {
  const alone = { key: 'any', fields: { key: 'any', callback: { url: '' } }, body };
  try {
    const read = readTaskFile(`.${format}`, printTasks([alone], {}, format), null);
    return read.ok ? rawJsonAt(read.value.tasks[0]?.json ?? '', ['callback', 'body']) : null;
  } catch {
    // A list with null cannot be printed as TOML.
    return null;
  }
}

/** `top` holds what stands next to the tasks. */
function printTasks(tasks: readonly ExportedTask[], top: Fields, format: FileFormat): string {
  if (format === 'json') {
    const head = Object.entries(top).map(([name, value]) => `  "${name}": ${printableJson(value)},\n`);
    const listed = tasks.map((task) => `    ${jsonTask(task)}`).join(',\n');
    return `{\n${head.join('')}  "tasks": [\n${listed}\n  ]\n}`;
  }
  const bodyOf = (json: string) => (format === 'yaml' ? new Json(json) : JSON.parse(json, withLongNumbers));
  const listed = tasks.map(({ fields, body }) =>
    body === null ? fields : { ...fields, callback: { ...fields.callback, body: bodyOf(body) } },
  );
  const file = { ...top, tasks: listed };
  return format === 'yaml' ? yamlOf(file, YAML) : tomlOf(file);
}

/**
 * The callback is the last field, and the body is the last field in it. So the text of the body can be inserted
 * unchanged.
 */
function jsonTask({ fields, body }: ExportedTask): string {
  const whole = printableJson(fields);
  return body === null ? whole : `${whole.slice(0, -2)},"body":${body}}}`;
}

/** Characters that YAML forbids, or that make a text look like another one. */
const UNPRINTABLE = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}\uFEFF]/gu;

const printableJson = (value: unknown): string =>
  JSON.stringify(value).replace(
    UNPRINTABLE,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

/** A part of a YAML file that is written as JSON, which YAML includes. */
class Json {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
}

const AS_JSON: ScalarTag = {
  tag: 'tag:yaml.org,2002:str',
  default: true,
  identify: (value) => value instanceof Json || (typeof value === 'string' && value.search(UNPRINTABLE) >= 0),
  resolve: (value) => value,
  stringify: ({ value }) => (value instanceof Json ? value.text : printableJson(value)),
};

/** Texts such as `no` and `12:30` get quotation marks, because older readers of YAML take them for something else. */
const YAML = {
  customTags: (tags: Tags) => [AS_JSON, ...tags],
  compat: 'yaml-1.1',
  lineWidth: 0,
  aliasDuplicateObjects: false,
};

/**
 * A reviver for JSON.parse that keeps long integers exact. `source` is the number as it is written
 * (https://tc39.es/ecma262/#sec-json.parse).
 */
const withLongNumbers = (_: string, value: unknown, context?: { readonly source?: string }): unknown =>
  Number.isInteger(value) && !Number.isSafeInteger(value) && /^-?\d+$/.test(context?.source ?? '')
    ? BigInt(context?.source ?? '')
    : value;
