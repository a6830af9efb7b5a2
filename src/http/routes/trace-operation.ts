import { Type } from 'typebox';
import { traceHeader } from '../../control/reading-verbs.ts';
import type { TraceCursor, TraceSpan } from '../../node/log/tracing.ts';
import { ok, type Result, refused } from '../../result.ts';
import { merged } from '../../trace/merging.ts';
import { isFromAnotherSite } from '../admission.ts';
import { type ApiError, apiError, fieldError } from '../answers/api-error.ts';
import type { Operation } from '../operation.ts';
import { INSTANT_IN_WORDS, readInstant } from '../requests/task-draft.ts';
import { instant } from '../requests/task-schema.ts';

/**
 * The consensus trace of all members. A client polls it at its own pace and sends back the cursor of its last request.
 * So a slow page, or one in the background, gets fewer lines but does not fall behind. The traces stay on as long as
 * somebody polls (TRACE_WATCH_MS_MAX).
 */
const NODES_MAX = 64;

export const readTraceOfAll: Operation = {
  id: 'readTrace',
  method: 'GET',
  path: '/v1/debug/trace',
  ofAllTasks: true,
  summary:
    'Read the consensus trace of every member since the last request, which keeps tracing on for 10 s. With `from` and `to`, read what is kept ' +
    'anyway of that time: elections of the last day, and all else of the last minutes',
  query: Type.Object(
    {
      after: Type.Optional(
        Type.String({ description: 'The cursor of the previous answer; by default, all recorded lines are returned.' }),
      ),
      from: Type.Optional(instant('The beginning of a time in the past.')),
      to: Type.Optional(instant('The end of that time; by default, now.')),
    },
    { additionalProperties: false },
  ),
  success: {
    status: 200,
    description: 'The header and the new lines of the trace, and whether each member answered.',
    schema: Type.Object({
      header: Type.Unsafe<unknown>({ type: 'object', description: 'The first line of a trace file.' }),
      cursor: Type.String({ description: 'Send it as `after` to get the lines that follow.' }),
      nodes: Type.Array(
        Type.Object({
          node_id: Type.String({ description: 'The id of the member.' }),
          answered: Type.Boolean({ description: 'Whether it answered in time.' }),
          skipped: Type.Integer({
            minimum: 0,
            description: 'How many of its lines were left out, because they did not fit into one answer.',
          }),
          restarted: Type.Boolean({ description: 'Whether it has restarted since the last request.' }),
        }),
      ),
      items: Type.Array(Type.Unsafe<unknown>({ type: 'object' }), { description: 'The new lines of all members.' }),
    }),
  },
  errors: ['cursor_refused'],
  async handle({ query, headers }, { node }) {
    // This request turns tracing on, so even a link on another site must not cause it.
    if (isFromAnotherSite(headers))
      return apiError('origin_refused', 'this request was made by a page of another site');
    const span = readSpan(query);
    if (span !== undefined && !span.ok) return span.error;
    const places = readCursor(query.after);
    if (places === null) return apiError('cursor_refused', 'the cursor does not come from this operation');
    const status = node.status();
    const nodeIds = [...new Set([status.nodeId, ...status.members.map(({ nodeId }) => nodeId)])].slice(0, NODES_MAX);
    const pages = await Promise.all(
      nodeIds.map((nodeId) => node.readTrace(nodeId, places.get(nodeId) ?? null, span?.value)),
    );
    const nodes = nodeIds.map((nodeId, at) => {
      const page = pages[at] ?? null;
      // Lines of the past have numbers of their own.
      if (span !== undefined)
        return { node_id: nodeId, answered: page !== null, skipped: page?.skipped ?? 0, restarted: false };
      const before = places.get(nodeId);
      const restarted = page !== null && before !== undefined && before.epoch !== page.epoch;
      if (page !== null) {
        const line = page.lines.at(-1)?.line ?? (restarted ? 0 : (before?.line ?? 0) + page.skipped);
        places.set(nodeId, { epoch: page.epoch, line });
      }
      // In the first answer, it does not matter that older lines were left out.
      const skipped = before === undefined ? 0 : (page?.skipped ?? 0);
      return { node_id: nodeId, answered: page !== null, skipped, restarted };
    });
    const items = merged(pages.map((page) => page?.lines ?? []));
    const header = traceHeader(node, nodeIds);
    return { status: 200, body: JSON.stringify({ header, cursor: printCursor(places), nodes, items }) };
  },
};

function readSpan({
  from,
  to,
}: {
  readonly from?: string;
  readonly to?: string;
}): Result<TraceSpan, ApiError> | undefined {
  if (from === undefined && to === undefined) return undefined;
  const [fromMs, untilMs] = [
    from === undefined ? 0 : readInstant(from),
    to === undefined ? Number.MAX_SAFE_INTEGER : readInstant(to),
  ];
  if (fromMs === null) return refused(fieldError('validation_failed', '/from', INSTANT_IN_WORDS));
  if (untilMs === null) return refused(fieldError('validation_failed', '/to', INSTANT_IN_WORDS));
  return ok({ fromMs: Math.max(0, fromMs), untilMs: Math.max(0, untilMs) });
}

const CURSOR = /^[a-z0-9-]{1,32}:\d{1,15}:\d{1,15}(?:,[a-z0-9-]{1,32}:\d{1,15}:\d{1,15})*$/;

function readCursor(text: string | undefined): Map<string, TraceCursor> | null {
  if (text === undefined || text === '') return new Map();
  if (!CURSOR.test(text)) return null;
  const places = text.split(',').map((place): readonly [string, TraceCursor] => {
    const [nodeId = '', epoch, line] = place.split(':');
    return [nodeId, { epoch: Number(epoch), line: Number(line) }];
  });
  return new Map(places.slice(0, NODES_MAX));
}

const printCursor = (places: ReadonlyMap<string, TraceCursor>): string =>
  [...places].map(([nodeId, { epoch, line }]) => `${nodeId}:${epoch}:${line}`).join(',');
