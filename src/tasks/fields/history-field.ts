import { ok, refused } from '../../lib/base/result.ts';
import { DURATION_CHARS_MAX, parseDuration } from '../../lib/text/duration.ts';
import { DURATION_PATTERN } from '../../lib/text/duration-pattern.ts';
import {
  describeAgeRange,
  isRetentionAgeInRange,
  mergeRetention,
  RETAINED_RUNS_MAX,
  type RunRetention,
  serializeRetentionAge,
} from '../retention/retention-policy.ts';
import type { FieldCodec } from './field-codecs.ts';

interface HistoryJson {
  readonly runs?: number;
  readonly age?: string;
}

/** A JSON merge patch (RFC 7396): absent properties stay unchanged, and null removes a property. */
type HistoryPatch = { readonly [Name in keyof HistoryJson]?: HistoryJson[Name] | null };

/** The `history` field: how many finished runs a task retains, and for how long. */
export const historyField: FieldCodec<HistoryJson, RunRetention, HistoryJson | null> = {
  requestSchema: {
    type: 'object',
    properties: {
      runs: {
        type: ['integer', 'null'],
        minimum: 1,
        maximum: RETAINED_RUNS_MAX,
        description: 'How many finished runs are retained.',
      },
      age: {
        type: ['string', 'null'],
        pattern: DURATION_PATTERN,
        maxLength: DURATION_CHARS_MAX,
        description: `a duration such as 12h or 30d. A run is deleted this long after it finished: ${describeAgeRange()}.`,
      },
    },
    additionalProperties: false,
  },
  responseSchema: {
    type: ['object', 'null'],
    properties: { runs: { type: 'integer' }, age: { type: 'string' } },
    additionalProperties: false,
  },
  read({ runs, age }: HistoryPatch, _checks, stored) {
    const ageMs = age == null ? age : (parseDuration(age) ?? 0);
    if (ageMs != null && !isRetentionAgeInRange(ageMs))
      return refused({ at: '/age', message: `must be from ${describeAgeRange()}` });
    const changes = { ...(runs === undefined ? {} : { runs }), ...(ageMs === undefined ? {} : { ageMs }) };
    return ok(mergeRetention(stored, changes) ?? null);
  },
  show(stored) {
    if (stored === undefined) return null;
    const { runs, ageMs } = stored;
    return {
      ...(runs === undefined ? {} : { runs }),
      ...(ageMs === undefined ? {} : { age: serializeRetentionAge(ageMs) }),
    };
  },
  isValidStored: (value) =>
    typeof value === 'object' &&
    value !== null &&
    Object.values(value).every((limit) => Number.isSafeInteger(limit) && limit > 0),
  // The input is a count, an age, or both with a comma between them. The node rejects anything else.
  parseInput(typed) {
    const parts = typed.split(',').map((part) => part.trim());
    const limits = Object.fromEntries(
      parts.map((part) => (/^\d+$/.test(part) ? ['runs', Number(part)] : ['age', part])),
    );
    return Object.keys(limits).length === parts.length ? limits : typed;
  },
  placeholder: 'LIMITS',
};
