import { Type } from 'typebox';
import { FINISHED_TASK_RETENTION_MS } from '../tasks/limits.ts';
import { describeAgeRange, RETAINED_RUNS_MAX, toRetentionJson } from '../tasks/retention/retention-policy.ts';
import { DURATION_CHARS_MAX, DURATION_PATTERN, parseDuration } from '../text/duration.ts';
import { defineWriteOperation } from './write-operations.ts';

const BUILT_IN = toRetentionJson(undefined);

const ageSchema = (meaning: string) =>
  Type.Optional(
    Type.Unsafe<string | null>({
      type: ['string', 'null'],
      pattern: DURATION_PATTERN,
      maxLength: DURATION_CHARS_MAX,
      description: `a duration such as 12h or 30d. ${meaning}`,
    }),
  );

const ageChange = (name: string, value: unknown) =>
  value === undefined ? {} : { [name]: value === null ? null : (parseDuration(String(value)) ?? 0) };

export const setRetentionOperation = defineWriteOperation({
  name: 'set-retention',
  summary:
    'Set how long runs, dead letters and finished tasks are retained; an omitted setting keeps its value, and null restores its default',
  input: Type.Object(
    {
      runs: Type.Optional(
        Type.Unsafe<number | null>({
          type: ['integer', 'null'],
          minimum: 1,
          maximum: RETAINED_RUNS_MAX,
          description: `How many finished runs each task retains. The default is ${BUILT_IN.runs}.`,
        }),
      ),
      age: ageSchema(`How long a finished run is retained: ${describeAgeRange()}. By default there is no limit.`),
      dead_letters: ageSchema(
        `How long a dead letter is retained: ${describeAgeRange()}. The default is ${BUILT_IN.dead_letters}.`,
      ),
      finished_tasks: ageSchema(
        `How long a completed or cancelled task is retained: ${describeAgeRange(FINISHED_TASK_RETENTION_MS)}. The default is ${BUILT_IN.finished_tasks}.`,
      ),
    },
    { additionalProperties: false },
  ),
  operation: ({ runs, age, dead_letters, finished_tasks }) => ({
    type: 'set-retention',
    changes: {
      ...(runs === undefined ? {} : { runs: runs === null ? null : Number(runs) }),
      ...ageChange('ageMs', age),
      ...ageChange('deadLettersMs', dead_letters),
      ...ageChange('finishedTasksMs', finished_tasks),
    },
  }),
});
