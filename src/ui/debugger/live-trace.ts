import type { TraceHeader, TraceRecord } from '../../trace/format.ts';
import { mergeByTime } from '../../trace/merge-by-time.ts';
import type { TraceQuery } from '../../trace/trace-query.ts';
import type { ApiClient, QueryParams } from '../api/client.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { TraceResponse } from '../api/responses.ts';

/**
 * Tails the traces of all members by polling the connected node. Each request resumes at the cursor of the previous
 * response.
 */

/** The trace lines from one poll. */
export interface TraceBatch {
  readonly header: TraceHeader;
  readonly lines: readonly TraceRecord[];
}

/** Maps the label of an unreachable node to the label for its recovery. */
const RECOVERY_LABELS = { 'does not answer': 'answers again', 'is not seen': 'is seen again' } as const;

export interface TraceListener {
  received(received: TraceBatch): void;
  /** Called when a request fails, and with null once the node responds again. */
  onError(problem: RequestProblem | null): void;
}

/** The time between polls. A hidden tab does not poll, so the nodes soon stop tracing for it. */
const POLL_INTERVAL_MS = 250;
const RETRY_DELAY_MS = 1_000;

export const toTraceParams = ({ heartbeats = false, ...filters }: TraceQuery): QueryParams => ({
  ...filters,
  heartbeats: String(heartbeats),
});

/** `getQuery` returns the filters for the next poll. Heartbeats are omitted unless it requests them. */
export function watchTraces(
  client: ApiClient,
  events: TraceListener,
  isHidden: () => boolean,
  getQuery: () => TraceQuery = () => ({}),
): { stop(): void } {
  let cursor: string | null = null;
  let stopped = false;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let hadError = false;
  const unreachable = new Map<string, keyof typeof RECOVERY_LABELS>();
  let lines = 0;
  /** The node that served the page. It collects the traces of the other members. */
  let connectedNode: string | null = null;
  let members: readonly string[] = [];
  let lastHeader: TraceHeader | null = null;
  let lastMs = 0;

  const createNote = (node: string, atMs: number, kind: string): TraceRecord => {
    lines += 1;
    return { what: 'note', line: lines, atMs, node, kind };
  };

  /**
   * Inserts lines for node downtime and gaps before the first line of the affected node. They are ordinary trace lines,
   * so a saved trace includes them.
   */
  function annotateGaps({ nodes, items }: TraceResponse, atMs: number): readonly TraceRecord[] {
    const wasDisconnected = connectedNode !== null && unreachable.has(connectedNode);
    const prefixes = new Map<string | undefined, TraceRecord[]>();
    const last: TraceRecord[] = [];
    for (const { node_id: node, answered, skipped, restarted } of nodes) {
      const label = unreachable.get(node);
      if (!answered) {
        if (label === undefined) last.push(createNote(node, atMs, 'does not answer'));
        unreachable.set(node, 'does not answer');
        continue;
      }
      const firstMs = items.find((item) => item.node === node)?.atMs ?? atMs;
      const prefix: TraceRecord[] = [];
      if (label !== undefined) prefix.push(createNote(node, firstMs, RECOVERY_LABELS[label]));
      if (restarted) prefix.push(createNote(node, firstMs, 'was started again'));
      // Lines that were lost while a node was unreachable are marked `unseen`, so that they do not count as dropped by
      // sampling.
      if (wasDisconnected ? skipped > 0 || node === connectedNode : label !== undefined && skipped > 0)
        prefix.push({ what: 'gap', atMs: firstMs, node, lines: skipped, why: 'unseen' });
      else if (skipped > 0) prefix.push({ what: 'gap', atMs: firstMs, node, lines: skipped });
      unreachable.delete(node);
      prefixes.set(node, prefix);
    }
    const lines: TraceRecord[] = [];
    for (const item of items) {
      lines.push(...(prefixes.get(item.node) ?? []), item);
      prefixes.delete(item.node);
    }
    return [...lines, ...[...prefixes.values()].flat(), ...last];
  }

  /**
   * Marks all members as unreachable when the connected node stops responding, because their traces are read through
   * that node.
   */
  function markAllUnreachable(): void {
    if (connectedNode === null || lastHeader === null || unreachable.has(connectedNode)) return;
    const notes: TraceRecord[] = [];
    for (const node of members) {
      if (unreachable.has(node)) continue;
      const label = node === connectedNode ? 'does not answer' : 'is not seen';
      unreachable.set(node, label);
      notes.push(createNote(node, lastMs, label));
    }
    events.received({ header: lastHeader, lines: notes });
  }

  async function poll(): Promise<void> {
    if (isHidden()) return schedulePoll(RETRY_DELAY_MS);
    const response = await client.get<TraceResponse>('v1/debug/trace', { after: cursor, ...toTraceParams(getQuery()) });
    if (stopped) return;
    if (!response.ok) {
      hadError = true;
      if (response.problem.kind === 'unreachable') markAllUnreachable();
      events.onError(response.problem);
      return schedulePoll(RETRY_DELAY_MS);
    }
    if (hadError) events.onError(null);
    hadError = false;
    const { header, nodes } = response.value;
    // An idle node sends only heartbeats. The newest one keeps its state and its timeline current.
    const items = nodes.reduce((lines, { node_id: node, last_heartbeat: step }) => {
      if (step === undefined) return lines;
      return mergeByTime([
        lines.filter((line) => line.node !== node),
        [...lines.filter((line) => line.node === node), step],
      ]);
    }, response.value.items);
    cursor = response.value.cursor;
    const atMs = items.at(-1)?.atMs ?? Date.now();
    events.received({ header, lines: annotateGaps({ ...response.value, items }, atMs) });
    // The connected node is listed first in its own response.
    members = nodes.map(({ node_id }) => node_id);
    connectedNode = members[0] ?? null;
    lastHeader = header;
    lastMs = atMs;
    schedulePoll(POLL_INTERVAL_MS);
  }

  function schedulePoll(delayMs: number): void {
    if (!stopped) timer = setTimeout(() => void poll(), delayMs);
  }

  void poll();
  return {
    stop() {
      stopped = true;
      clearTimeout(timer);
    },
  };
}
