import { type Static, Type } from 'typebox';
import type { Consistency } from '../../../../node/service/reads/dispatcher.ts';
import { AWAITED_RUNS_MAX, type JobOutcome } from '../../../../node/service/reads/job-outcomes.ts';
import type { TaskId } from '../../../../tasks/task.ts';
import { closedObject, countSchema, enumSchema, type JsonOf, optionalEnum } from '../../../admin/schema-builders.ts';
import { buildWaitParameter, parseWaitMs, waitUntil } from '../../requests/wait-parameter.ts';
import { type ApiError, apiError, unavailableError } from '../../responses/api-error.ts';
import { type BodyOf, jsonResponse } from '../../responses/checked-json.ts';
import { type JsonText, RawJson, serializeJson } from '../../responses/raw-json.ts';
import { executionSchema, taskReferenceSchema } from '../../responses/schemas.ts';
import { toExecutionJson, toResultJson, toTaskReference } from '../../responses/task-json.ts';
import { defineRoute } from '../../route.ts';

const JOBS_MAX = 2_000;
const READ_BATCH_SIZE = 125;
/** No more items are added to a response of this size. */
const RESPONSE_CHARS_MAX = 2 ** 20;
/**
 * A client sends all unfinished jobs again after each response. The response is therefore delayed by this time for
 * each of them. Otherwise jobs that end one by one would keep a core busy.
 */
const DELAY_MS_PER_JOB = 0.1;
const RETRY_AFTER_MS = 500;

const bodySchema = closedObject({
  jobs: Type.Array(
    closedObject({
      id: Type.String({ pattern: '^[1-9][0-9]{0,18}$', description: 'The `id` from `POST /v1/jobs`.' }),
      run: Type.Integer({
        minimum: 1,
        description: `The \`run\` from \`POST /v1/jobs\`. Only the newest ${AWAITED_RUNS_MAX} runs are examined.`,
      }),
    }),
    { minItems: 1, maxItems: JOBS_MAX, description: 'The jobs to wait for.' },
  ),
});

const itemSchema = closedObject({
  index: countSchema('The position of the job in the request.'),
  outcome: enumSchema(
    ['succeeded', 'failed', 'not_found'],
    '`failed` includes cancelled and skipped jobs, and `not_found` those that retention has deleted or a restore has lost.',
  ),
  result: executionSchema.properties.result,
  result_error: executionSchema.properties.result_error,
  task: Type.Optional(taskReferenceSchema),
  execution: Type.Optional(executionSchema),
  state: optionalEnum(['failed', 'cancelled', 'skipped'], 'How the job ended, if no run shows it.'),
});

type Item = BodyOf<typeof itemSchema>;

const responseSchema = closedObject({
  items: Type.Array(itemSchema),
  retry_after_ms: countSchema('The delay before the next request. It is 0 unless the node could not wait.'),
});

export const awaitJobsRoute = defineRoute({
  id: 'awaitJobs',
  method: 'POST',
  path: '/v1/jobs/results',
  summary: 'Wait for the results of jobs',
  role: 'viewer',
  ignoresRequestId: true,
  query: closedObject({
    wait: buildWaitParameter(
      `a job has ended or the time is over, and by at least ${DELAY_MS_PER_JOB} ms per job unless all have ended`,
    ),
  }),
  body: bodySchema,
  bodyLimits: { bytes: 128 * JOBS_MAX, members: JOBS_MAX },
  success: {
    status: 200,
    description:
      'The jobs that have ended, up to about 1 MiB. A failed job has its `task`, and its last run if it had one. Send the other jobs again.',
    schema: responseSchema,
  },
  errors: [],
  async handle({ json, query, runWaiting }, { node, clock }) {
    if (json === null) return apiError('body_missing', 'Send a JSON object as the body.');
    const waitMs = parseWaitMs(query);
    if (typeof waitMs !== 'number') return waitMs;
    const { jobs: given } = json.value as Static<typeof bodySchema>;
    const jobs = given.map(({ id, run }, index) => ({ taskId: id as TaskId, run, index }));
    const unread = new Set(jobs);
    const items = new Map<number, string>();
    let chars = 0;
    // A follower may not have applied the creation of a job yet. After one linearizable read, it has.
    let consistency: Consistency = 'linearizable';
    let error: ApiError | undefined;
    const isComplete = (): boolean => error !== undefined || items.size === jobs.length || chars >= RESPONSE_CHARS_MAX;

    async function collect(): Promise<void> {
      const changed = [...unread].filter(({ index }) => !items.has(index));
      unread.clear();
      while (changed.length > 0 && !isComplete()) {
        const batch = changed.splice(0, READ_BATCH_SIZE);
        const read = await node.read('jobOutcomes', { jobs: batch }, { consistency });
        consistency = 'stale';
        if (!read.ok) error = unavailableError(read.reason, read.retryAfterMs);
        for (const [at, { index }] of batch.entries()) {
          const outcome = read.ok && read.value[at];
          if (!outcome || isComplete()) continue;
          const item = serializeItem(index, outcome);
          items.set(index, item);
          chars += item.length;
        }
      }
    }

    const delayMs = Math.floor(jobs.length * DELAY_MS_PER_JOB);
    let mayRespond = delayMs === 0;
    function subscribe(wake: () => void): readonly (() => void)[] {
      const timer = clock.setTimer(delayMs, () => {
        mayRespond = true;
        wake();
      });
      const watch = (job: (typeof jobs)[number]) =>
        node.watchTask(job.taskId, () => {
          unread.add(job);
          wake();
        });
      return [() => timer.cancel(), ...jobs.map(watch)];
    }
    const isMet = () => collect().then(() => isComplete() || (mayRespond && items.size > 0));

    let hasWaited = false;
    if (waitMs > 0)
      await runWaiting?.(async (signal) => {
        await waitUntil(clock, Math.max(waitMs, delayMs), signal, { subscribe, isMet });
        hasWaited = !signal.aborted;
      }, jobs.length);
    if (!hasWaited) await collect();
    const retryAfterMs = hasWaited || waitMs === 0 || isComplete() ? 0 : RETRY_AFTER_MS;
    // One `RawJson` for the whole list costs no call per job.
    const list = new RawJson(`[${[...items.values()].join()}]` as JsonText<JsonOf<typeof responseSchema>['items']>);
    return error ?? jsonResponse(responseSchema, { items: list, retry_after_ms: retryAfterMs });
  },
});

function serializeItem(index: number, job: JobOutcome): string {
  const { outcome } = job;
  if (outcome === 'not_found') return serializeJson({ index, outcome } satisfies Item);
  if (outcome === 'succeeded') return serializeJson({ index, outcome, ...toResultJson(job.execution) } satisfies Item);
  if ('state' in job)
    return serializeJson({ index, outcome, task: toTaskReference(job.task), state: job.state } satisfies Item);
  const execution = job.execution === null ? undefined : toExecutionJson(job.execution);
  return serializeJson({ index, outcome, task: toTaskReference(job.task), execution } satisfies Item);
}
