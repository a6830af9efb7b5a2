import { Type } from 'typebox';
import type { JobView } from '../../../../node/service/reads/task-views.ts';
import { JOB_STATES, type JobState } from '../../../../tasks/jobs/job-state.ts';
import { parseTaskId } from '../../../../tasks/task.ts';
import { closedObject, optionalEnum, optionalPattern, optionalText } from '../../../admin/schema-builders.ts';
import { PAGE_READ_BATCH_SIZE } from '../../limits.ts';
import {
  buildPageQuerySchema,
  decodeTaskCursor,
  encodeTaskCursor,
  parsePageQuery,
  TASK_PAGE_LIMITS,
} from '../../requests/pagination.ts';
import { CONSISTENCY_PARAMETER, parseConsistency } from '../../requests/shared-parameters.ts';
import { parseTaskFilter, TASK_FILTER_PARAMETERS } from '../../requests/task-filter-parameters.ts';
import { apiError, unavailableError } from '../../responses/api-error.ts';
import { jobViewSchema, serializeJob } from '../../responses/job-json.ts';
import { collectPage } from '../../responses/page-collector.ts';
import { pageSchema } from '../../responses/schemas.ts';
import { type ApiContext, defineRoute } from '../../route.ts';

const jobPageSchema = pageSchema(jobViewSchema);

async function serializeWithProgress(jobs: readonly JobView[], node: ApiContext['node']) {
  const stored = jobs.flatMap(({ execution }) => execution ?? []);
  const live = new Map((await node.view('withProgress', stored)).map((execution) => [execution.taskId, execution]));
  return jobs.map((job) => serializeJob({ ...job, execution: live.get(job.task.taskId) }));
}

const readJob = defineRoute({
  id: 'readJob',
  method: 'GET',
  path: '/v1/jobs/{id}',
  summary: 'Read the state, progress, result and error of a job',
  params: { id: Type.String({ description: 'The `id` from `POST /v1/jobs`.' }) },
  query: closedObject({
    run: optionalPattern('^[1-9][0-9]{0,14}$', 'a whole number from 1: the run to describe'),
    ...CONSISTENCY_PARAMETER,
  }),
  success: { status: 200, description: 'The job.', schema: jobViewSchema },
  errors: ['task_not_found'],
  async handle({ params, query }, { node }) {
    const taskId = parseTaskId(params.id ?? '');
    if (taskId === null) return apiError('task_not_found', 'no job has this id');
    const run = query.run === undefined ? undefined : Number(query.run);
    const read = await node.read('job', { taskId, run }, { consistency: parseConsistency(query) });
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const [body] = read.value === undefined ? [] : await serializeWithProgress([read.value], node);
    if (body !== undefined) return { status: 200, body };
    return apiError('task_not_found', `no job has the id ${taskId}${run === undefined ? '' : ` and a run ${run}`}`);
  },
});

const listJobs = defineRoute({
  id: 'listJobs',
  method: 'GET',
  path: '/v1/jobs',
  summary: 'List jobs with their state, progress, result and error',
  query: buildPageQuerySchema(TASK_PAGE_LIMITS, {
    app: TASK_FILTER_PARAMETERS.app,
    job: optionalText(64, 'Jobs of this type.'),
    tag: TASK_FILTER_PARAMETERS.tag,
    state: optionalEnum(JOB_STATES, 'Jobs in this state.'),
    order: optionalEnum(['oldest', 'newest'], '`oldest` (the default) or `newest` first.'),
  }),
  success: {
    status: 200,
    description: 'One page. It can be short or empty even if more jobs follow.',
    schema: jobPageSchema,
  },
  errors: ['cursor_refused'],
  async handle({ query, signal }, { node, responseBudget }) {
    const state = query.state as JobState | undefined;
    const parsed = parseTaskFilter({ ...query, state: undefined });
    if (!parsed.ok) return parsed.error;
    const page = parsePageQuery(query, TASK_PAGE_LIMITS, decodeTaskCursor);
    if (!page.ok) return page.error;
    const filter = { ...parsed.value, newestFirst: query.order === 'newest' };
    let consistency = parseConsistency(query);
    return collectPage(jobPageSchema, responseBudget, page.value, encodeTaskCursor, async (after, itemsMax) => {
      const read = await node.read(
        'jobs',
        { filter, state, after, limit: PAGE_READ_BATCH_SIZE },
        { consistency, signal },
      );
      if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
      // Later reads on this node are at least as recent as the first.
      consistency = 'stale';
      const jobs = read.value.rows.slice(0, itemsMax);
      const through = jobs.length < read.value.rows.length ? (jobs.at(-1)?.task.taskId ?? null) : read.value.through;
      return { texts: await serializeWithProgress(jobs, node), through, scanned: PAGE_READ_BATCH_SIZE };
    });
  },
});

export const jobViewRoutes = [listJobs, readJob];
