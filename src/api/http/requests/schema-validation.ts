import compilerOf from '@fastify/ajv-compiler';
import type { FastifySchemaCompiler } from 'fastify';
import { isAfterSynonym } from '../../../tasks/upstream/after-synonyms.ts';
import { VALIDATION_ERRORS_MAX } from '../limits.ts';
import { type ApiError, apiError, type FieldError, formatFieldErrors } from '../responses/api-error.ts';
import { formatAfterHint } from './after-hint.ts';

/** An error that Ajv reports for a value that does not match its schema. */
export interface SchemaViolation {
  readonly keyword: string;
  readonly instancePath: string;
  readonly params: Readonly<Record<string, unknown>>;
  readonly message?: string | undefined;
  /** The value at `instancePath`. */
  readonly data?: unknown;
  readonly parentSchema?:
    | Readonly<{ description?: string; pattern?: string; properties?: Readonly<Record<string, unknown>> }>
    | undefined;
}

export const escapeJsonPointer = (name: string): string => name.replaceAll('~', '~0').replaceAll('/', '~1');

/**
 * Converts Ajv violations to field errors that state the path, the problem and what is allowed. No value other
 * than a task key is echoed, because it may be a secret (invariant I11).
 */
export function toFieldErrors(violations: readonly SchemaViolation[]): FieldError[] {
  const reported = violations.slice(0, VALIDATION_ERRORS_MAX).map(toFieldError);
  const omitted = violations.length - reported.length;
  if (omitted > 0) reported.push({ path: '', message: `and ${omitted} more` });
  return reported;
}

export function toValidationError(violations: readonly SchemaViolation[]): ApiError {
  const errors = toFieldErrors(violations);
  return apiError('validation_failed', formatFieldErrors(errors), errors);
}

function toFieldError({ keyword, instancePath, params, message, parentSchema, data }: SchemaViolation): FieldError {
  const path = instancePath;
  switch (keyword) {
    case 'required':
      return { path: `${path}/${escapeJsonPointer(String(params.missingProperty))}`, message: 'is required' };
    case 'additionalProperties':
      return unknownFieldError(
        path,
        String(params.additionalProperty),
        Object.keys(parentSchema?.properties ?? {}),
        data,
      );
    case 'type':
      if (path === '/after' && String(params.type).includes('array'))
        return { path, message: `must be ${formatType(params.type)}${formatAfterHint(data)}` };
      // For a string with a pattern, the description is more helpful, as in "a duration such as 30s".
      if (parentSchema?.pattern !== undefined && parentSchema.description !== undefined)
        return { path, message: `must be ${formatType(params.type)}: ${parentSchema.description}` };
      // The root has an empty path, so the message has to name the body.
      return { path, message: `${path === '' ? 'the body ' : ''}must be ${formatType(params.type)}` };
    case 'enum':
      return { path, message: `must be one of ${formatAllowedValues(params.allowedValues)}` };
    case 'pattern':
      return { path, message: `must be ${parentSchema?.description ?? String(params.pattern)}` };
    case 'minLength':
    case 'maxLength':
      return {
        path,
        message: `must have ${keyword === 'minLength' ? 'at least' : 'at most'} ${params.limit} characters`,
      };
    case 'maxItems':
      return { path, message: `must have at most ${params.limit} items` };
    case 'uniqueItems':
      return { path, message: `must not contain the same item twice (items ${params.j} and ${params.i})` };
    case 'minimum':
      return { path, message: `must be at least ${params.limit}` };
    case 'maximum':
      return { path, message: `must be at most ${params.limit}` };
    default:
      return { path, message: message ?? 'is not allowed' };
  }
}

/**
 * Reports an unknown field. If it differs from a known field only in case or separators (`taskId`, `Task-Id`,
 * `task_id`), the message suggests the correct name. It also does for a task's synonyms of `after`.
 */
function unknownFieldError(path: string, name: string, known: readonly string[], parent: unknown): FieldError {
  const suggestion = known.find((one) => normalizeName(one) === normalizeName(name));
  let hint = suggestion === undefined ? '' : `; write ${suggestion}`;
  // In a query, `after` is a cursor.
  if (known.includes('after') && known.includes('schedule') && isAfterSynonym(name))
    hint = formatAfterHint(Reflect.get(Object(parent), name));
  return { path: `${path}/${truncateName(escapeJsonPointer(name))}`, message: `is not a known field${hint}` };
}

export const normalizeName = (name: string): string => name.toLowerCase().replace(/[-_ ]/g, '');

const REPORTED_NAME_CHARS_MAX = 64;
export const truncateName = (name: string): string =>
  name.length <= REPORTED_NAME_CHARS_MAX ? name : `${name.slice(0, REPORTED_NAME_CHARS_MAX)}…`;

const TYPE_LABELS: Readonly<Record<string, string>> = {
  string: 'a string',
  number: 'a number',
  integer: 'a whole number',
  object: 'an object',
  array: 'an array',
  null: 'null',
  boolean: 'true or false',
};

function formatType(type: unknown): string {
  const types = Array.isArray(type) ? type : [type];
  return types.map((name) => TYPE_LABELS[String(name)] ?? String(name)).join(' or ');
}

const formatAllowedValues = (values: unknown): string =>
  Array.isArray(values) ? values.map((value) => JSON.stringify(value)).join(', ') : '';

/**
 * A schema keyword that converts a string to uppercase, in place, before `enum` checks it. A pattern could accept any
 * letter case too, but clients that are generated from /openapi.json would lose the list of values.
 */
export const UPPERCASE_KEYWORD = 'x-uppercase';

/**
 * Fastify's validator compiler for bodies and queries. Validators are compiled lazily: compiling all of them cost 0.1 s
 * of CPU at every startup, mostly for routes that a node never serves. Timestamps, header names and cross-field rules
 * are validated by the code that reads them, which gives better error messages.
 */
const compile = compilerOf()(
  {},
  {
    customOptions: {
      // By default, Fastify turns "1" into 1 and silently removes unknown fields.
      coerceTypes: false,
      removeAdditional: false,
      useDefaults: false,
      allErrors: true,
      verbose: true,
      strict: false,
      // These options shorten compilation, which a node's first createTask waits for, from 87 ms to 33 ms. A test
      // validates the schemas against the meta-schema. Unoptimized validators are just as fast, at 0.2 µs per body.
      meta: false,
      validateSchema: false,
      code: { optimize: false },
      validateFormats: false,
    },
    onCreate(ajv) {
      ajv.removeKeyword('propertyNames').removeKeyword('minProperties');
      ajv.addKeyword({
        keyword: UPPERCASE_KEYWORD,
        before: 'enum',
        modifying: true,
        schema: false,
        validate(value: unknown, place?: { parentData: object; parentDataProperty: string | number }) {
          if (typeof value === 'string' && place !== undefined)
            Reflect.set(place.parentData, place.parentDataProperty, value.toUpperCase());
          return true;
        },
      });
    },
  },
);

export const lazyValidatorCompiler: FastifySchemaCompiler<object> = ({ schema }) => {
  let compiled: ReturnType<typeof compile> | null = null;
  const check: ReturnType<FastifySchemaCompiler<object>> = (value: unknown) => {
    compiled ??= compile({ schema });
    const isValid = compiled(value) === true;
    // Fastify reads the errors from this property.
    check.errors = compiled.errors ?? null;
    return isValid;
  };
  return check;
};
