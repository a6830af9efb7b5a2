import { TRACE_WATCH_MS_MAX } from '../../src/node/observability/limits.ts';
import type { NodeProcess } from '../harness/node-process.ts';
import { median, runHttpLoad } from './measuring.ts';
import { createTempDir, startNodeIn } from './own-servers.ts';

/**
 * Measures the overhead of tracing on createTask. One node runs with tracing off, on, on and off again, so that all
 * runs share the same disk and compiled code, and the growing state slows both modes equally. This is done with a trace
 * that is only recorded, and with one that is also polled as the debugger page does.
 */
const ROUNDS = 5;
const SECONDS = 3;
const CONNECTIONS = 64;
const COST_MAX = 0.05;
/** The polling interval of the debugger page. */
const POLL_INTERVAL_MS = 250;

type TraceMode = 'off' | 'kept' | 'watched';

async function setTracing(node: NodeProcess, on: boolean): Promise<void> {
  const response = await fetch(`http://127.0.0.1:${node.port}/v1/cluster/trace`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ on }),
  });
  if (!response.ok) throw new Error(`the trace was not turned ${on ? 'on' : 'off'}: ${await response.text()}`);
}

/** Polls the trace until aborted, and resolves to the number of records read. */
async function pollTrace(node: NodeProcess, until: AbortSignal): Promise<number> {
  let cursor = '';
  let lines = 0;
  while (!until.aborted) {
    const page = await fetch(`http://127.0.0.1:${node.port}/v1/debug/trace?after=${encodeURIComponent(cursor)}`);
    const body = (await page.json()) as { readonly cursor: string; readonly items: readonly unknown[] };
    cursor = body.cursor;
    lines += body.items.length;
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
  }
  return lines;
}

async function measure(
  node: NodeProcess,
  kind: TraceMode,
): Promise<{ readonly perSecond: number; readonly seen: number }> {
  await setTracing(node, kind !== 'off');
  const polling = new AbortController();
  const recordCount = kind === 'watched' ? pollTrace(node, polling.signal) : Promise.resolve(0);
  const { perSecond, errors } = await runHttpLoad(node.port, CONNECTIONS, SECONDS);
  polling.abort();
  const seen = await recordCount;
  // Tracing stops only some time after the last read. Wait for that, so that the next run starts without it.
  if (kind === 'watched') await new Promise((resolve) => setTimeout(resolve, TRACE_WATCH_MS_MAX));
  if (errors > 0) throw new Error(`${errors} creations failed`);
  return { perSecond, seen };
}

export async function benchTracing(): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const node = await startNodeIn(cleanup, createTempDir(cleanup, 'tracing'));
  await runHttpLoad(node.port, CONNECTIONS, SECONDS);
  for (const kind of ['kept', 'watched'] as const) {
    const ratios: number[] = [];
    for (let round = 1; round <= ROUNDS; round += 1) {
      const before = await measure(node, 'off');
      const first = await measure(node, kind);
      const second = await measure(node, kind);
      const after = await measure(node, 'off');
      const ratio = (first.perSecond + second.perSecond) / (before.perSecond + after.perSecond);
      ratios.push(ratio);
      const seen = kind === 'watched' ? `, ${first.seen + second.seen} lines seen` : '';
      console.log(
        `trace ${kind}, createTask at ${CONNECTIONS} connections, round ${round}: off ${before.perSecond}/s, on ${first.perSecond}/s, on ${second.perSecond}/s, off ${after.perSecond}/s: ${ratio.toFixed(3)}${seen}`,
      );
    }
    const cost = (100 * (1 - median(ratios))).toFixed(1);
    console.log(`trace ${kind}: costs ${cost} % of createTask (goal < ${100 * COST_MAX} %)`);
  }
}
