import { toValidationError, type XcronError } from '../errors.ts';
import type { JobDefinition } from './job-definition.ts';
import { describeInvalidPayload, parsePayload, validatePayload } from './job-payload.ts';

/** Decides which JSON is stored for the payload of a job. Paths have the form of validation errors: `/users/0`. */

/** `input` is the payload as JSON. `pinned` also has the defaults that the schema chose, and no stripped fields. */
type Payloads = Record<'input' | 'pinned', unknown>;

/**
 * Rejects a value whose content JSON would drop, but omits functions and `undefined` as JSON does. Adds the size of the
 * payload to that of its batch before it first waits.
 */
export async function preparePayload(job: JobDefinition, data: unknown, batch?: { chars: number }): Promise<Payloads> {
  // This rejects a cycle, in which the search for losses would not end. A BigInt is rejected below, by its path.
  const text = JSON.stringify({ data }, (_, value) => (typeof value === 'bigint' ? null : value));
  if (batch !== undefined) batch.chars += text.length;
  const input: unknown = JSON.parse(text).data;
  const losses = [...findLosses(data, [])];
  const bigInt = losses.find(({ type }) => type === 'BigInt');
  if (bigInt !== undefined) throw toLossError(job, bigInt);
  const output = job.input && (await validatePayload(job, copyJson(input)));
  // The output of a transform may be cyclic, and a transform may throw on its own output.
  const pinned = job.input === undefined ? input : await pinPayload(job, input, output).catch(() => input);
  const loss = losses.find(({ fields }) => fields.reduce(getField, pinned) !== undefined);
  if (loss === undefined) return { input, pinned };
  throw toLossError(job, loss);
}

interface Loss {
  readonly fields: readonly string[];
  readonly type: string;
}

function toLossError(job: JobDefinition, loss: Loss): XcronError {
  const path = loss.fields.map((field) => `/${field}`).join('');
  const message = `JSON cannot represent this ${loss.type}: convert it to an array, a plain object or a string`;
  const errors = [{ path, message }];
  return toValidationError(describeInvalidPayload(job.name, errors), errors);
}

export const copyJson = (value: unknown): unknown => JSON.parse(JSON.stringify({ value })).value;

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null;

const getField = (value: unknown, field: string): unknown =>
  isObject(value) && Object.hasOwn(value, field) ? value[field] : undefined;

/** Unlike `instanceof`, this and `isPlain` also work for values from another realm, such as the sandbox of Jest. */
const getType = (value: unknown): string => Object.prototype.toString.call(value).slice('[object '.length, -1);

const isPlain = (value: unknown): value is Record<string, unknown> =>
  isObject(value) && Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value) === null;

const callToJson = (value: unknown): unknown =>
  isObject(value) && typeof value.toJSON === 'function' ? value.toJSON() : value;

function* findLosses(given: unknown, fields: string[]): Generator<Loss> {
  const value = callToJson(given);
  if (typeof value === 'bigint' && !('toJSON' in BigInt.prototype)) yield { fields, type: 'BigInt' };
  if (value === Infinity || value === -Infinity) yield { fields, type: String(value) };
  if (!isObject(value)) return;
  if (hasHiddenContent(value)) yield { fields, type: getType(value) };
  else for (const [field, member] of Object.entries(value)) yield* findLosses(member, [...fields, field]);
}

/** JSON copies only enumerable properties, and most built-in classes keep their content elsewhere. */
function hasHiddenContent(value: Record<string, unknown>): boolean {
  const type = getType(value);
  if (['Object', 'Array', 'String', 'Number', 'Boolean'].includes(type)) return false;
  if ((value.size ?? value.byteLength) === 0) return false;
  return ['Set', 'Map', 'Error', 'Promise'].includes(type) || Object.keys(value).length === 0;
}

/** One round finds the fields that the schema rejects, one those that it transforms, and one confirms the rest. */
const PIN_ROUNDS_MAX = 3;

/**
 * The output of the schema cannot be stored, because the worker would transform it again. So the input is edited, and
 * the edits are kept only where parsing still gives the same output. A stripped field therefore stays if a transform
 * needs it, and a default that a transform changes is chosen again in each attempt.
 */
async function pinPayload(job: JobDefinition, input: unknown, output: unknown): Promise<unknown> {
  const findConflicts = async (candidate: unknown): Promise<readonly string[]> => {
    const parsed = await parsePayload(job, copyJson(candidate));
    return parsed.isValid ? [...findDifferences(output, parsed.data, '')] : parsed.errors.map(({ path }) => path);
  };
  for (const strips of [true, false]) {
    // Parts that differ in every parse cannot be compared. They may depend on any field, so nothing is stripped then.
    const unstable = new Set(strips ? [] : await findConflicts(input));
    const unedited = new Set<string>();
    for (let round = 0; round < PIN_ROUNDS_MAX; round += 1) {
      const pinned = overlay(input, output, '', { strips, unedited });
      if (JSON.stringify(pinned) === JSON.stringify(input)) return input;
      const conflicts = await findConflicts(pinned);
      if (conflicts.every((path) => unstable.has(path) && unedited.has(path)))
        return omitDerivedFields(input, pinned, findConflicts).catch(() => pinned);
      for (const path of conflicts) unedited.add(path);
    }
  }
  return input;
}

/**
 * A field that a transform adds looks like a default, but may be large or secret. The schema ignores such a field in
 * its input, so setting it to null causes no conflict.
 */
async function omitDerivedFields(
  input: unknown,
  pinned: unknown,
  findConflicts: (candidate: unknown) => Promise<readonly string[]>,
): Promise<unknown> {
  const kept = new Set<string>();
  function replaceAdded(given: unknown, value: unknown, path: string, by: null | undefined): unknown {
    if (value == null || kept.has(path)) return value;
    if (given === undefined) return by;
    if (!isObject(value)) return value;
    const fields = Object.keys(value);
    const replace = (field: string) => replaceAdded(getField(given, field), value[field], `${path}/${field}`, by);
    return Array.isArray(value) ? fields.map(replace) : Object.fromEntries(fields.map((one) => [one, replace(one)]));
  }
  for (let round = 0; round < PIN_ROUNDS_MAX; round += 1) {
    const probe = replaceAdded(input, pinned, '', null);
    if (JSON.stringify(probe) === JSON.stringify(pinned)) break;
    const conflicts = await findConflicts(probe);
    if (conflicts.every((path) => kept.has(path))) return replaceAdded(input, pinned, '', undefined);
    for (const path of conflicts) kept.add(path);
  }
  return pinned;
}

interface OverlayRules {
  readonly strips: boolean;
  readonly unedited: ReadonlySet<string>;
}

function overlay(input: unknown, output: unknown, path: string, rules: OverlayRules): unknown {
  if (rules.unedited.has(path)) return input;
  if (output === undefined) return rules.strips ? undefined : input;
  const overlayField = (field: string): unknown =>
    overlay(getField(input, field), getField(output, field), `${path}/${field}`, rules);
  if (Array.isArray(output) && (input === undefined || Array.isArray(input)))
    return Object.keys(input ?? output).map(overlayField);
  if (isPlain(output) && (input === undefined || isPlain(input)))
    return Object.fromEntries(Object.keys({ ...input, ...output }).map((field) => [field, overlayField(field)]));
  if (input !== undefined) return input;
  const chosen = typeof output === 'bigint' ? String(output) : callToJson(output);
  return isObject(chosen) ? undefined : chosen;
}

/** Instances of classes without `toJSON` always differ, because they may have private fields. */
function* findDifferences(one: unknown, other: unknown, path: string): Generator<string> {
  if (getType(one) !== getType(other)) yield path;
  else if ((isPlain(one) || Array.isArray(one)) && isObject(other)) {
    for (const field of Object.keys({ ...one, ...other }))
      yield* findDifferences(getField(one, field), getField(other, field), `${path}/${field}`);
  } else if (!Object.is(callToJson(one), callToJson(other))) yield path;
}
