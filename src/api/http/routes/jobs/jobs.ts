import { type Static, Type } from 'typebox';
import { invariant } from '../../../../lib/base/invariant.ts';
import { ok, type Result, refused } from '../../../../lib/base/result.ts';
import { extractRawJsonItems } from '../../../../lib/text/json-span.ts';
import type { SubmitOutcome } from '../../../../node/rpc/outcomes.ts';
import { bindToRequest } from '../../../../node/service/client-request.ts';
import { createLruMap } from '../../../../schedule/lru-map.ts';
import { listScheduleWarnings } from '../../../../schedule/schedule-warnings.ts';
import type { CreateTask, JobReceipt } from '../../../../tasks/decide/command.ts';
import type { JobCall } from '../../../../tasks/jobs/duplicates.ts';
import {
  isRunningFormerPayload,
  matchesCall,
  mayRunFormerPayload,
  UNOWNED_VERSION,
} from '../../../../tasks/jobs/ownership.ts';
import { COMMAND_RESULT_RETENTION_MS } from '../../../../tasks/limits.ts';
import { getCurrentRun } from '../../../../tasks/task.ts';
import type { TaskSummary } from '../../../../tasks/task-summary.ts';
import { isInherited } from '../../../../tasks/upstream/upstream.ts';
import {
  closedObject,
  nullable,
  optionalBoolean,
  optionalString,
  optionalStrings,
} from '../../../admin/schema-builders.ts';
import { BULK_WRITE_BATCH_SIZE, CACHED_JOB_SETTINGS_MAX } from '../../limits.ts';
import { createJobParser, type DraftCache, type JobRequest, toJobError } from '../../requests/job-request.ts';
import { checkTaskSecrets, checkUpsertedSecrets } from '../../requests/secret-checks.ts';
import { parseTraceHeaders, TRACEPARENT_HEADER, TRACESTATE_HEADER } from '../../requests/shared-parameters.ts';
import { type ApiError, apiError, outcomeUnknownError, submitOutcomeToApiError } from '../../responses/api-error.ts';
import { type BodyOf, stringifyAs } from '../../responses/checked-json.ts';
import { ERROR_CATALOGUE } from '../../responses/error-catalogue.ts';
import { toProblemJson } from '../../responses/problem-json.ts';
import { problemSchema } from '../../responses/schemas.ts';
import { toTimestamp } from '../../responses/task-json.ts';
import { type ApiContext, defineRoute, type HeaderParameter } from '../../route.ts';
import { needsAnotherCopy } from '../request-id.ts';
import { parseWriteCommand } from '../tasks/bulk-writes.ts';
import { createOrderedSubmitter } from './item-order.ts';

const jobsBody = closedObject({
  jobs: Type.Array(Type.Unknown(), {
    minItems: 1,
    maxItems: BULK_WRITE_BATCH_SIZE,
    description:
      'Each item has `app` and `job`, and can have `data`, `key` with `if_exists`, `idempotency_key`, `group`, `at` with `if_past`, `delay` with `max_wait`, `cron` with `timezone`, `url`, `options`, `validated` and `request_id`. Items with the same key or idempotency key are applied in order.',
  }),
});

const resultSchema = closedObject({
  id: optionalString('The id of the task.'),
  run: Type.Optional(Type.Integer({ description: 'The first run that can have the result of this job.' })),
  next_at: Type.Optional(nullable('string', 'The due time. Null if the job has started, has finished or is paused.')),
  duplicate: optionalBoolean(
    'True if the call was dropped, and the other fields describe the existing job. Otherwise absent.',
  ),
  version: Type.Optional(
    Type.Integer({
      description:
        'For `POST /v1/jobs/{id}/cancel`, if the call has a key and is no duplicate. 0 if it has no job to cancel.',
    }),
  ),
  warnings: optionalStrings(
    'Why the `cron` of the job probably does not have the intended effect. Absent if there are none.',
  ),
  error: Type.Optional(problemSchema),
});

const responseSchema = closedObject({ items: Type.Array(resultSchema) });

const GENERATED_IDS_HEADER: HeaderParameter = {
  name: 'Xcron-Generated-Ids',
  description: `\`true\` if each \`request_id\` serves only the retries of one call. It then lasts ${COMMAND_RESULT_RETENTION_MS / 60_000} minutes instead of a day.`,
  form: { pattern: '^(true|false)$' },
};

/** A header rather than a field of the item, because a node of the previous release refuses an unknown field. */
const DEFINED_HEADER: HeaderParameter = {
  name: 'Xcron-Jobs-Defined',
  description:
    '`true` if the `options` of each job are its whole definition. Otherwise a job takes the settings that it omits from the `job_settings` of its workers.',
  form: { pattern: '^(true|false)$' },
};

type Receipt = Omit<Static<typeof resultSchema>, 'error'>;
type BatchedCreation = CreateTask & { readonly deduplicationId?: never };

export const enqueueJobsRoute = defineRoute({
  id: 'enqueueJobs',
  method: 'POST',
  path: '/v1/jobs',
  summary: 'Enqueue or schedule jobs',
  isBulk: true,
  hasSmallResponse: true,
  body: jobsBody,
  headers: [GENERATED_IDS_HEADER, DEFINED_HEADER, TRACEPARENT_HEADER, TRACESTATE_HEADER],
  success: {
    status: 200,
    description:
      'The result for each job, in the same order. A request with one job fails as a whole if its error is temporary.',
    schema: responseSchema,
  },
  errors: ['outcome_unknown'],
  async handle({ json, headers, params: { namespace } }, context) {
    if (json === null) return apiError('body_missing', 'Send a JSON object as the body.');
    const { 'xcron-generated-ids': areGenerated = 'false', 'xcron-jobs-defined': areDefined = 'false' } = headers;
    if (areGenerated !== 'true' && areGenerated !== 'false')
      return apiError('validation_failed', `${GENERATED_IDS_HEADER.name} must be true or false`);
    if (areDefined !== 'true' && areDefined !== 'false')
      return apiError('validation_failed', `${DEFINED_HEADER.name} must be true or false`);
    const inherited = { ...parseTraceHeaders(headers), ...(namespace === undefined ? {} : { namespace }) };
    const texts = extractRawJsonItems(json.text, ['jobs']);
    const parseJob = createJobParser((task) => parseWriteCommand(task, context, {}), {
      hasGeneratedIds: areGenerated === 'true',
      areDefined: areDefined === 'true',
      inherited,
      cache: getDraftCache(context),
    });
    const jobs = (json.value as Static<typeof jobsBody>).jobs.map((value, at) => {
      const job = parseJob({ value, text: texts[at] ?? '' });
      return job.ok ? ok({ ...job.value, command: bindToRequest(job.value.command, context.requestContext, at) }) : job;
    });
    for (const [at, job] of jobs.entries()) {
      // Nearly every job passes without an await.
      if (!job.ok || checkTaskSecrets(job.value.command.draft, undefined, context) === null) continue;
      const error = await checkUpsertedSecrets(job.value.command.draft, context);
      if (error !== null) jobs[at] = refused(toJobError(error, job.value.item));
    }
    const results = await Promise.all(submitJobs(jobs, context));
    // Clients can then retry a single job like any other request.
    const only = results.length === 1 ? results[0] : undefined;
    if (only?.ok === false && ERROR_CATALOGUE[only.error.code].status >= 500) return only.error;
    if (results.some((one) => !one.ok && needsAnotherCopy(one.error, context.requestContext)))
      return outcomeUnknownError(null);
    const items = results.map(
      (result): BodyOf<typeof resultSchema> => (result.ok ? result.value : { error: toProblemJson(result.error) }),
    );
    return { status: 200, body: stringifyAs(responseSchema, { items }) };
  },
});

/** A draft contains the defaults of its node, and a process can run several nodes. */
const draftCaches = new WeakMap<ApiContext['defaults'], DraftCache>();

function getDraftCache({ defaults }: ApiContext): DraftCache {
  return draftCaches.getOrInsertComputed(defaults, () => createLruMap(CACHED_JOB_SETTINGS_MAX));
}

/** Jobs without a key or an idempotency key share a batch. The others need their task exactly as the write left it, for the run number. */
function submitJobs(
  jobs: readonly Result<JobRequest, ApiError>[],
  { node, requestContext }: ApiContext,
): readonly Promise<Result<Receipt, ApiError>>[] {
  const commands = jobs.flatMap((job) => (job.ok ? job.value.command : []));
  const creations = commands.filter(isBatched);
  const finalByKey = new Map(commands.map((command) => [command.draft.key, command]));
  const created = node.submitMany(creations, requestContext);
  const submitInOrder = createOrderedSubmitter((command) => {
    const isFinal = command.type === 'CreateTask' || finalByKey.get(command.draft.key) === command;
    return node.submit(isFinal ? command : { ...command, recordsNoOp: true }, requestContext);
  });

  async function awaitCreation(command: BatchedCreation): Promise<Receipt | SubmitOutcome> {
    const outcome = (await created)[creations.indexOf(command)];
    invariant(outcome !== undefined, 'I10', 'a job has no result');
    if (outcome.outcome !== 'committed') return outcome;
    const { taskId, firstAtMs } = outcome;
    if (firstAtMs !== undefined) return { id: taskId, run: 1, next_at: toTimestamp(firstAtMs) };
    const read = await node.read('taskSummary', taskId);
    if (!read.ok) return { outcome: 'unknown', taskId };
    return read.value === undefined ? { id: taskId, run: 1, next_at: null } : toReceipt(read.value);
  }

  return jobs.map(async (job) => {
    if (!job.ok) return job;
    const { command, item } = job.value;
    const result = await (isBatched(command) ? awaitCreation(command) : submitInOrder(command));
    if (!('outcome' in result)) return ok(result);
    if (result.outcome === 'committed') {
      const { task } = result;
      const stored = toReceipt(task, result.receipt);
      if (command.type === 'CreateTask' || stored.duplicate) return ok(stored);
      const receipt = item.cron === undefined ? stored : addScheduleWarnings(stored, task);
      const isCurrent = receipt.run === getCurrentRun(task);
      const isOwner = isCurrent && matchesCall(task, command.draft, item.at !== undefined);
      if (isOwner && mayRunFormerPayload(task)) {
        const run = await node.read('execution', { taskId: task.taskId, run: getCurrentRun(task) });
        if (!run.ok) return refused(outcomeUnknownError(task.taskId));
        if (run.value && isRunningFormerPayload(task, run.value)) return ok({ ...receipt, version: UNOWNED_VERSION });
      }
      return ok({ ...receipt, version: isOwner ? task.version : UNOWNED_VERSION });
    }
    const { taskId: id, receipt } = result.outcome === 'refused' ? result.refusal : {};
    if (id === undefined || receipt === undefined) return refused(toJobError(submitOutcomeToApiError(result), item));
    return ok({ id, run: receipt.run, next_at: null, ...(receipt.isDuplicate && { duplicate: true }) });
  });
}

const isBatched = (command: JobCall): command is BatchedCreation =>
  command.type === 'CreateTask' && command.deduplicationId === undefined;

function toReceipt(task: TaskSummary, stored?: JobReceipt): Receipt {
  const { taskId, state, nextAtMs, runCount } = task;
  const run = stored?.run ?? getCurrentRun(task);
  const isPending = nextAtMs !== null && state !== 'paused' && run > runCount;
  const receipt: Receipt = { id: taskId, run, next_at: isPending ? toTimestamp(nextAtMs) : null };
  return stored?.isDuplicate ? { ...receipt, duplicate: true } : receipt;
}

function addScheduleWarnings(receipt: Receipt, { definition: { schedule } }: TaskSummary): Receipt {
  const warnings = isInherited(schedule) ? [] : listScheduleWarnings(schedule);
  return warnings.length === 0 ? receipt : { ...receipt, warnings: [...warnings] };
}
