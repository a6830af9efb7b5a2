import type { TraceHeader, TraceRecord } from '../../trace/format.ts';
import type { ApiClient } from '../api/client.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { TraceResponse } from '../api/responses.ts';
import { toTraceParams } from './live-trace.ts';
import type { ReplayLink } from './replay-link.ts';
import type { ElectionCoverage } from './replay-narration.ts';

/** The trace lines that the nodes have retained for a past time range. */
export interface HistoricalTrace {
  readonly fromMs: number;
  readonly toMs: number;
  readonly header: TraceHeader;
  readonly lines: readonly TraceRecord[];
  /** The members that did not respond to the request, so their lines are missing. */
  readonly unreachableNodes: readonly string[];
  /** The number of lines that did not fit into the response. */
  readonly skipped: number;
  readonly coverage: ElectionCoverage;
}

export type TraceLoadError = Pick<RequestProblem, 'title' | 'detail'>;

export async function fetchHistoricalTrace(
  client: Pick<ApiClient, 'get'>,
  link: ReplayLink,
  heartbeats: boolean,
): Promise<HistoricalTrace | TraceLoadError> {
  if (link.about === 'nothing')
    return { title: 'This link has no valid time range', detail: 'Part of the URL may be missing. Copy it again.' };
  const { fromMs, toMs } = link;
  const from = new Date(fromMs).toISOString();
  const to = new Date(toMs).toISOString();
  const result = await client.get<TraceResponse>('v1/debug/trace', { from, to, ...toTraceParams({ heartbeats }) });
  if (!result.ok) return result.problem;
  const { header, nodes, items } = result.value;
  const unreachableNodes = nodes.filter(({ answered }) => !answered).map(({ node_id }) => node_id);
  const skipped = nodes.reduce((sum, node) => sum + node.skipped, 0);
  const coverage = new Map(
    nodes.flatMap(({ node_id, elections_complete: range }) =>
      range === undefined
        ? []
        : [[node_id, { fromMs: Date.parse(range.from), untilMs: Date.parse(range.to) }] as const],
    ),
  );
  return { fromMs, toMs, header, lines: items, unreachableNodes, skipped, coverage };
}
