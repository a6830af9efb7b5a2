import { isRecord } from '../../lib/base/is-record.ts';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { type FieldCodec, type FieldError, parseJsonOrKeep } from './field-codecs.ts';

/** The members that a JSON body must have. Numbers are safe integers. */
interface JsonPattern {
  readonly [name: string]: string | number | boolean | JsonPattern;
}

/** Decides whether an HTTP response is a success. A rule has at least one condition, and no condition is empty. */
export interface SuccessRule {
  readonly json?: JsonPattern;
  readonly contains?: readonly string[];
  readonly notContains?: readonly string[];
  /** Statuses that succeed whatever their body. */
  readonly orStatus?: readonly number[];
}

interface SuccessRuleJson {
  readonly json?: Readonly<Record<string, unknown>>;
  readonly contains?: readonly string[];
  readonly not_contains?: readonly string[];
  readonly or_status?: readonly number[];
}

const RULE_BYTES_MAX = 2_048;
const PATTERN_DEPTH_MAX = 16;
const TEXTS_MAX = 8;
const TEXT_CHARS_MAX = 200;
const STATUS_MIN = 300;
const STATUS_MAX = 499;
const STATUSES_MAX = STATUS_MAX - STATUS_MIN + 1;
const CONDITION_NAMES = 'json, contains, not_contains or or_status';
const NO_CONDITIONS = refused({ at: '', message: `must be a JSON object with ${CONDITION_NAMES}` });

const isEmptyObject = (value: unknown): boolean => isRecord(value) && Object.keys(value).length === 0;
const isText = (value: unknown): boolean =>
  typeof value === 'string' && value !== '' && value.isWellFormed() && [...value].length <= TEXT_CHARS_MAX;
const isStatus = (value: unknown): boolean =>
  Number.isInteger(value) && Number(value) >= STATUS_MIN && Number(value) <= STATUS_MAX;
const isListOf = (value: unknown, isItem: (item: unknown) => boolean, itemsMax: number): boolean =>
  Array.isArray(value) && value.length > 0 && value.length <= itemsMax && value.every(isItem);

function isPattern(value: unknown, depth = 1): boolean {
  if (!isRecord(value)) return typeof value === 'string' || typeof value === 'boolean' || Number.isSafeInteger(value);
  return depth <= PATTERN_DEPTH_MAX && Object.values(value).every((member) => isPattern(member, depth + 1));
}

function findConditionError(name: string, value: unknown): string | null {
  switch (name) {
    case 'json':
      return isRecord(value) && !isEmptyObject(value) && isPattern(value)
        ? null
        : `must be a non-empty object of strings, booleans, safe integers and objects, at most ${PATTERN_DEPTH_MAX} levels deep`;
    case 'contains':
    case 'not_contains':
      return isListOf(value, isText, TEXTS_MAX)
        ? null
        : `must be a list of 1 to ${TEXTS_MAX} texts, each of 1 to ${TEXT_CHARS_MAX} characters`;
    case 'or_status':
      return isListOf(value, isStatus, STATUSES_MAX)
        ? null
        : `must be a list of statuses from ${STATUS_MIN} to ${STATUS_MAX}`;
    default:
      return `is not a condition: use ${CONDITION_NAMES}`;
  }
}

/** Applies a JSON merge patch (RFC 7396). It sorts the members, because nodes compare hashes of the stored text. */
function mergeSorted(target: unknown, patch: unknown): unknown {
  if (!isRecord(patch)) return patch;
  const members = new Map(Object.entries(isRecord(target) ? target : {}));
  for (const [name, value] of Object.entries(patch)) {
    // In a new object, null was meant as an expected value. It is kept, so that validation refuses it.
    if (value === null && isRecord(target)) members.delete(name);
    else members.set(name, mergeSorted(members.get(name), value));
  }
  return Object.fromEntries([...members].sort(([one], [other]) => (one < other ? -1 : 1)));
}

/** Validates a whole rule in its request form. It relies on no schema, so it also serves settings and stored data. */
function parseSuccessRule(value: unknown): Result<SuccessRule, FieldError> {
  if (!isRecord(value) || isEmptyObject(value)) return NO_CONDITIONS;
  for (const [name, condition] of Object.entries(value)) {
    const message = findConditionError(name, condition);
    if (message !== null) return refused({ at: `/${name}`, message });
  }
  const text = JSON.stringify(value);
  const bytes = new TextEncoder().encode(text).length;
  if (bytes > RULE_BYTES_MAX)
    return refused({ at: '', message: `has ${bytes} bytes as JSON; at most ${RULE_BYTES_MAX} are allowed` });
  if (text.includes('$' + '{secret:')) return refused({ at: '', message: 'cannot refer to a secret' });
  const { json, contains, not_contains: notContains, or_status: orStatus }: SuccessRuleJson = value;
  return ok({
    ...(json && { json: mergeSorted({}, json) as JsonPattern }),
    ...(contains && { contains }),
    ...(notContains && { notContains }),
    ...(orStatus && { orStatus }),
  });
}

export const parseSuccessRuleText = (text: string): Result<SuccessRule, FieldError> =>
  parseSuccessRule(parseJsonOrKeep(text));

const toRuleJson = ({ json, contains, notContains, orStatus }: SuccessRule): SuccessRuleJson => ({
  ...(json !== undefined && { json }),
  ...(contains !== undefined && { contains }),
  ...(notContains !== undefined && { not_contains: notContains }),
  ...(orStatus !== undefined && { or_status: orStatus }),
});

const TEXTS_SCHEMA = {
  type: ['array', 'null'],
  minItems: 1,
  maxItems: TEXTS_MAX,
  items: { type: 'string', minLength: 1, maxLength: TEXT_CHARS_MAX },
};

/** The `success_if` field. */
export const successRuleField: FieldCodec<SuccessRuleJson, SuccessRule, SuccessRuleJson | null> = {
  requestSchema: {
    type: 'object',
    properties: {
      json: {
        type: ['object', 'null'],
        additionalProperties: {},
        description: 'One or more members that the JSON body must have: strings, booleans, safe integers or objects.',
      },
      contains: { ...TEXTS_SCHEMA, description: 'Texts that must all be in the body.' },
      not_contains: { ...TEXTS_SCHEMA, description: 'Texts that must not be in the body.' },
      or_status: {
        type: ['array', 'null'],
        minItems: 1,
        maxItems: STATUSES_MAX,
        items: { type: 'integer', minimum: STATUS_MIN, maximum: STATUS_MAX },
        description: 'Statuses that succeed whatever their body.',
      },
    },
    minProperties: 1,
    additionalProperties: false,
  },
  responseSchema: {
    type: ['object', 'null'],
    properties: {
      json: { type: 'object', additionalProperties: {} },
      contains: { type: 'array', items: { type: 'string' } },
      not_contains: { type: 'array', items: { type: 'string' } },
      or_status: { type: 'array', items: { type: 'integer' } },
    },
    additionalProperties: false,
  },
  read(patch, _checks, stored) {
    if (isEmptyObject(patch)) return NO_CONDITIONS;
    const merged = mergeSorted(toRuleJson(stored ?? {}), patch);
    // Removing the last condition removes the rule.
    return isEmptyObject(merged) ? ok(null) : parseSuccessRule(merged);
  },
  show: (stored) => (stored === undefined ? null : toRuleJson(stored)),
  isValidStored: (value) => isRecord(value) && parseSuccessRule(toRuleJson(value)).ok,
  parseInput: parseJsonOrKeep,
  placeholder: 'JSON',
};
