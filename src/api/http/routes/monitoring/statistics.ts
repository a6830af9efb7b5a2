import { Type } from 'typebox';
import { serializeDuration } from '../../../../lib/text/duration.ts';
import {
  STATISTICS_WINDOWS,
  type StatisticsCounts,
  type StatisticsWindow,
} from '../../../../node/observability/statistics.ts';
import {
  booleanParameter,
  closedObject,
  countSchema,
  enumSchema,
  nullableObject,
  optionalEnum,
  timestampSchema,
} from '../../../admin/schema-builders.ts';
import { type BodyOf, jsonResponse } from '../../responses/checked-json.ts';
import { defineRoute } from '../../route.ts';

const instant = timestampSchema('When the bucket begins.');
const milliseconds = (description: string) => Type.Number({ minimum: 0, description });
const WINDOWS = Object.keys(STATISTICS_WINDOWS) as readonly StatisticsWindow[];

const counts = {
  created: countSchema('Tasks created.'),
  fires: countSchema('Claimed due times and manual runs.'),
  succeeded: countSchema('Runs that succeeded.'),
  failed_attempts: countSchema('Attempts that failed.'),
  dead_letters: countSchema('Runs that failed permanently.'),
  unknown: countSchema('At-most-once runs with an unknown outcome.'),
  lost_attempts: countSchema('Attempts that were lost because their node failed.'),
  skips: countSchema('How often the misfire policy skipped due times.'),
  lateness: nullableObject(
    closedObject({
      p50_ms: milliseconds('The 50th percentile (median) of lateness.'),
      p90_ms: milliseconds('The 90th percentile of lateness.'),
      p99_ms: milliseconds('The 99th percentile of lateness.'),
      max_ms: milliseconds('The maximum lateness.'),
    }),
    'How late first attempts were sent. The percentiles are rounded up to the limit of a histogram bucket; the maximum is exact. Null if there were no attempts.',
  ),
};

export const statisticsCountsSchema = closedObject(counts);

const statisticsSchema = closedObject({
  window: enumSchema(WINDOWS),
  bucket: Type.String({ description: 'The length of a bucket.' }),
  since: timestampSchema(
    'Log time since which this node has counted: its start, or the last snapshot that it received.',
  ),
  total: statisticsCountsSchema,
  buckets: Type.Array(closedObject({ at: instant, ...counts }), {
    description: 'Oldest first; the last bucket is not complete.',
  }),
  slow_targets: Type.Array(
    closedObject({
      target: Type.String({ description: 'The origin of the callback URLs.' }),
      answers: countSchema('The number of attempts that took a second or more, or timed out.'),
      mean_ms: milliseconds('The mean duration of these slow attempts.'),
      max_ms: milliseconds('The duration of the slowest attempt.'),
    }),
    {
      description:
        'The targets with slow responses, sorted by total duration, longest first. Tasks with completion `report` are not counted.',
    },
  ),
});

export const statisticsRoute = defineRoute({
  id: 'readStatistics',
  method: 'GET',
  path: '/v1/stats',
  coversAllTasks: true,
  summary: 'Read recent statistics of the whole cluster, up to the last log entry that this node has applied',
  query: closedObject({
    window: optionalEnum(WINDOWS, '`hour` (the default) or `day`.'),
    notifications: booleanParameter('`false` omits the runs of notification tasks.'),
  }),
  success: { status: 200, description: 'Counts, by log time.', schema: statisticsSchema },
  errors: [],
  handle({ query }, { node }) {
    const window = query.window === 'day' ? 'day' : 'hour';
    const { bucketMs, sinceMs, total, buckets, slowTargets } = node.view('statistics', {
      window,
      withNotifications: query.notifications !== 'false',
    });
    return jsonResponse(statisticsSchema, {
      window,
      bucket: serializeDuration(bucketMs),
      since: new Date(sinceMs).toISOString(),
      total: countsJson(total),
      buckets: buckets.map((bucket) => ({ at: new Date(bucket.atMs).toISOString(), ...countsJson(bucket) })),
      slow_targets: slowTargets.map(({ target, answers, meanMs, maxMs }) => ({
        target,
        answers,
        mean_ms: Math.round(meanMs),
        max_ms: maxMs,
      })),
    });
  },
});

const countsJson = (values: StatisticsCounts): BodyOf<typeof statisticsCountsSchema> => ({
  created: values.created,
  fires: values.fires,
  succeeded: values.succeeded,
  failed_attempts: values.failedAttempts,
  dead_letters: values.deadLetters,
  unknown: values.unknown,
  lost_attempts: values.lostAttempts,
  skips: values.skips,
  lateness: values.lateness && {
    p50_ms: values.lateness.p50Ms,
    p90_ms: values.lateness.p90Ms,
    p99_ms: values.lateness.p99Ms,
    max_ms: values.lateness.maxMs,
  },
});
