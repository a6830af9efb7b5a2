import type { TraceHeader, TraceRecord } from '../../trace/format.ts';
import type { ApiClient } from '../api/client.ts';
import type { Execution } from '../api/responses.ts';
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
  /** The run to show, or null if the link selects a time range. */
  readonly run: ReplayedRun | null;
}

export interface ReplayedRun {
  readonly taskId: string;
  readonly claimedMs: number;
}

interface TraceResponse {
  readonly header: TraceHeader;
  readonly nodes: readonly {
    readonly node_id: string;
    readonly answered: boolean;
    readonly skipped: number;
    readonly elections_complete?: { readonly from: string; readonly to: string };
  }[];
  readonly items: readonly TraceRecord[];
}

export interface TraceLoadError {
  readonly title: string;
  readonly detail: string;
}

/**
 * The margin around a run: it is claimed shortly before it is due, and its result is written shortly after the
 * response.
 */
const RUN_MARGIN_MS = 2_000;

export async function fetchHistoricalTrace(
  client: Pick<ApiClient, 'get'>,
  link: ReplayLink,
  heartbeats: boolean,
): Promise<HistoricalTrace | TraceLoadError> {
  if (link.about === 'nothing')
    return { title: 'This link has no valid time range', detail: 'Part of the URL may be missing. Copy it again.' };
  const span = link.about === 'time' ? { ...link, run: null } : await fetchRunTimeRange(client, link);
  if ('title' in span) return span;
  const { fromMs, toMs, run } = span;
  const [from, to] = [new Date(fromMs).toISOString(), new Date(toMs).toISOString()];
  const query = link.about === 'run' ? { task: link.taskId, run: link.run } : { heartbeats };
  const result = await client.get<TraceResponse>('v1/debug/trace', { from, to, ...toTraceParams(query) });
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
  return { fromMs, toMs, header, lines: items, unreachableNodes, skipped, coverage, run };
}

type TimeRange = Pick<HistoricalTrace, 'fromMs' | 'toMs'>;

async function fetchRunTimeRange(
  client: Pick<ApiClient, 'get'>,
  { taskId, run }: Extract<ReplayLink, { readonly about: 'run' }>,
): Promise<(TimeRange & { readonly run: ReplayedRun }) | TraceLoadError> {
  const result = await client.get<Execution>(`v1/tasks/${taskId}/executions/${run}`);
  if (!result.ok) return result.problem;
  return {
    ...computeRunTimeRange(result.value, Date.now()),
    run: { taskId, claimedMs: Date.parse(result.value.created_at) },
  };
}

/** Returns the range from a run's due time or creation, whichever is earlier, to its end (or now), plus a margin. */
export function computeRunTimeRange(
  { scheduled_at, created_at, ended_at }: Pick<Execution, 'scheduled_at' | 'created_at' | 'ended_at'>,
  nowMs: number,
): TimeRange {
  const fromMs = Math.min(Date.parse(scheduled_at), Date.parse(created_at));
  const toMs = ended_at === null ? nowMs : Date.parse(ended_at);
  return { fromMs: fromMs - RUN_MARGIN_MS, toMs: Math.max(fromMs, toMs) + RUN_MARGIN_MS };
}
