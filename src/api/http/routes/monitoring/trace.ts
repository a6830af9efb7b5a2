import { Type } from 'typebox';
import { machines } from '../../../../../machines/all.ts';
import { ok, type Result } from '../../../../lib/base/result.ts';
import type { StepRecord, TraceHeader, TransitionRecord } from '../../../../trace/format.ts';
import { mergeByTime } from '../../../../trace/merge-by-time.ts';
import type { TraceCursor, TracePage, TraceTimeRange } from '../../../../trace/trace-page.ts';
import type { TraceQuery } from '../../../../trace/trace-query.ts';
import { createTraceHeader } from '../../../admin/read-operations.ts';
import {
  booleanParameter,
  closedObject,
  countSchema,
  optionalEnum,
  optionalPattern,
  optionalString,
  optionalText,
  timestampSchema,
} from '../../../admin/schema-builders.ts';
import { isCrossSiteRequest } from '../../auth/authenticate.ts';
import { INVALID_INSTANT_MESSAGE, parseRfc3339 } from '../../requests/task-draft.ts';
import { instantSchema } from '../../requests/task-schema.ts';
import { type ApiError, apiError, invalidField, refuseField } from '../../responses/api-error.ts';
import { type BodyOf, stringifyAs } from '../../responses/checked-json.ts';
import { type ApiRequest, defineRoute } from '../../route.ts';

/**
 * The consensus trace of all members. A client polls at its own pace with the cursor from its last response, so a slow
 * or background tab gets fewer records but never falls behind. Tracing stays enabled while any client polls
 * (`TRACE_WATCH_MS_MAX`).
 */
const NODES_MAX = 64;
const TARGET_CHARS_MAX = 2_048;

const memberSchema = Type.Object({
  node_id: Type.String({ description: 'The id of the member.' }),
  answered: Type.Boolean({ description: 'Whether the member responded in time.' }),
  skipped: countSchema('The number of its records that were skipped because they did not fit into one response.'),
  restarted: Type.Boolean({ description: 'Whether the member has restarted since the last request.' }),
  last_heartbeat: Type.Optional(
    Type.Unsafe<StepRecord>({
      type: 'object',
      description: 'Its newest record, if a filter omitted it as a heartbeat. It has the state of an idle member.',
    }),
  ),
  elections_complete: Type.Optional(
    Type.Object(
      {
        from: timestampSchema('The start of that part.'),
        to: timestampSchema('The end of that part.'),
      },
      {
        description:
          'The part of the time range for which `items` has every election message that the member sent or received.',
      },
    ),
  ),
});

type MemberJson = BodyOf<typeof memberSchema>;

const traceSchema = Type.Object({
  header: Type.Unsafe<TraceHeader>({ type: 'object', description: 'The first line of a trace file.' }),
  cursor: Type.String({ description: 'Send it as `after` to get the records that follow.' }),
  nodes: Type.Array(memberSchema),
  items: Type.Array(Type.Unsafe<StepRecord | TransitionRecord>({ type: 'object' }), {
    description: 'The new records of all members.',
  }),
});

export const clusterTraceRoute = defineRoute({
  id: 'readTrace',
  method: 'GET',
  path: '/v1/debug/trace',
  coversAllTasks: true,
  summary:
    'Read the consensus trace of every member since the last request, which keeps tracing on for 10 s. With `from` and `to`, read the records ' +
    'that are always retained for that time range: elections from the last week, and everything else from the last few minutes',
  query: closedObject({
    after: optionalString('The cursor of the previous response; by default, all trace records are returned.'),
    from: Type.Optional(instantSchema('The start of a time range in the past.')),
    to: Type.Optional(instantSchema('The end of the time range; by default, now.')),
    task: optionalPattern('^[1-9][0-9]{0,18}$', 'the id of a task: only the records of that task are returned'),
    run: optionalPattern(
      '^[1-9][0-9]{0,14}$',
      'the number of a run of `task`: only the records of that run are returned',
    ),
    target: optionalText(
      TARGET_CHARS_MAX,
      'Return only the records of this target and its tasks, such as `https://api.example`.',
    ),
    machine: optionalEnum(Object.keys(machines), 'Return only the records of this state machine.'),
    heartbeats: booleanParameter('`false` omits the steps that only exchange heartbeats. The default is `true`.'),
  }),
  success: {
    status: 200,
    description: 'The header and the new records of the trace, and whether each member responded.',
    schema: traceSchema,
  },
  errors: ['cursor_refused'],
  async handle({ query, headers }, { node }) {
    // This request enables tracing, so even a link on another site must not trigger it.
    if (isCrossSiteRequest(headers))
      return apiError('origin_refused', 'this request was made by a page on another site');
    const span = parseSpan(query);
    if (span !== undefined && !span.ok) return span.error;
    if (query.run !== undefined && query.task === undefined) return invalidField('/run', 'requires the parameter task');
    const filters = parseFilters(query);
    const positions = parseCursor(query.after);
    if (positions === null) return apiError('cursor_refused', 'the cursor does not belong to this operation');
    const status = node.status();
    const nodeIds = [...new Set([status.nodeId, ...status.members.map(({ nodeId }) => nodeId)])].slice(0, NODES_MAX);
    const pages = await Promise.all(
      nodeIds.map((nodeId) =>
        node.view('trace', { nodeId, cursor: positions.get(nodeId) ?? null, span: span?.value, query: filters }),
      ),
    );
    const nodes = nodeIds.map((nodeId, at): MemberJson => {
      const page = pages[at] ?? null;
      const member = { node_id: nodeId, answered: page !== null, skipped: page?.skipped ?? 0, restarted: false };
      // Historical records are numbered separately, so they do not advance the cursor.
      if (span !== undefined) return { ...member, ...toOptionalFields(page) };
      const before = positions.get(nodeId);
      const restarted = page !== null && before !== undefined && before.epoch !== page.epoch;
      if (page !== null) {
        const line =
          page.filteredThrough ?? page.lines.at(-1)?.line ?? (restarted ? 0 : (before?.line ?? 0) + page.skipped);
        positions.set(nodeId, { epoch: page.epoch, line });
      }
      // In the first response, omitted older records are not reported as skipped.
      const skipped = before === undefined ? 0 : member.skipped;
      return { ...member, skipped, restarted, ...toOptionalFields(page) };
    });
    const items = mergeByTime(pages.map((page) => page?.lines ?? []));
    const header = createTraceHeader(node, nodeIds);
    return { status: 200, body: stringifyAs(traceSchema, { header, cursor: formatCursor(positions), nodes, items }) };
  },
});

function toOptionalFields(page: TracePage | null): Pick<MemberJson, 'last_heartbeat' | 'elections_complete'> {
  const range = page?.electionsComplete;
  return {
    last_heartbeat: page?.lastHeartbeat,
    elections_complete: range && { from: new Date(range.fromMs).toJSON(), to: new Date(range.untilMs).toJSON() },
  };
}

/** Returns undefined if the request has no filter. */
function parseFilters({ task, run, target, machine, heartbeats }: ApiRequest['query']): TraceQuery | undefined {
  const filters: TraceQuery = {
    ...(task === undefined ? {} : { task }),
    ...(run === undefined ? {} : { run: Number(run) }),
    ...(target === undefined ? {} : { target }),
    ...(machine === undefined ? {} : { machine }),
    ...(heartbeats === 'false' ? { heartbeats: false } : {}),
  };
  return Object.keys(filters).length === 0 ? undefined : filters;
}

function parseSpan({ from, to }: ApiRequest['query']): Result<TraceTimeRange, ApiError> | undefined {
  if (from === undefined && to === undefined) return undefined;
  const fromMs = from === undefined ? 0 : parseRfc3339(from);
  const untilMs = to === undefined ? Number.MAX_SAFE_INTEGER : parseRfc3339(to);
  if (fromMs === null) return refuseField('/from', INVALID_INSTANT_MESSAGE);
  if (untilMs === null) return refuseField('/to', INVALID_INSTANT_MESSAGE);
  return ok({ fromMs: Math.max(0, fromMs), untilMs: Math.max(0, untilMs) });
}

const CURSOR = /^[a-z0-9-]{1,32}:\d{1,15}:\d{1,15}(?:,[a-z0-9-]{1,32}:\d{1,15}:\d{1,15})*$/;

function parseCursor(text: string | undefined): Map<string, TraceCursor> | null {
  if (text === undefined || text === '') return new Map();
  if (!CURSOR.test(text)) return null;
  const positions = text.split(',').map((entry): readonly [string, TraceCursor] => {
    const [nodeId = '', epoch, line] = entry.split(':');
    return [nodeId, { epoch: Number(epoch), line: Number(line) }];
  });
  return new Map(positions.slice(0, NODES_MAX));
}

const formatCursor = (positions: ReadonlyMap<string, TraceCursor>): string =>
  [...positions].map(([nodeId, { epoch, line }]) => `${nodeId}:${epoch}:${line}`).join(',');
