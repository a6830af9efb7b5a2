import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeProcess } from '../../harness/node-process.ts';
import type { BenchTarget } from '../calls.ts';
import { createBulkTasks } from '../falling-due.ts';
import { getJson, withCallbackTimeout } from './observed-node.ts';

/** The row `search`: a user types eight letters, and each new search aborts the previous request. */

/** No prefix matches a task, so every search scans all tasks. */
const TYPED_TEXT = 'zucchini';
const KEYSTROKE_INTERVAL_MS = 150;
const CALLBACK_INTERVAL_MS = 10;
const CALLBACK_DELAY_MS = 2_000;
const BASELINE_WINDOW_MS = 2_000;

/** Resolves to the duration of the search. */
async function search(node: NodeProcess, text: string, signal?: AbortSignal): Promise<number> {
  const startedAtMs = performance.now();
  type Page = { readonly items: readonly unknown[]; readonly next_cursor: string | null };
  const page = await getJson<Page>(node, `/v1/tasks?search=${text}`, signal);
  if (page.items.length > 0 || page.next_cursor !== null) throw new Error(`the search for "${text}" ended early`);
  return performance.now() - startedAtMs;
}

/** Resolves to the duration of the last search. */
async function searchWhileTyping(node: NodeProcess, intervalMs: number): Promise<number> {
  let abortedCount = 0;
  for (let length = 1; length < TYPED_TEXT.length; length += 1) {
    const signal = AbortSignal.timeout(intervalMs);
    await search(node, TYPED_TEXT.slice(0, length), signal).catch((error: unknown) => {
      if (error !== signal.reason) throw error;
      abortedCount += 1;
    });
  }
  if (abortedCount === 0) throw new Error('every search ended before it was aborted: use more tasks');
  return search(node, TYPED_TEXT);
}

/** Runs `work` while the node sends 100 callbacks a second for `windowMs`. */
async function runWithCallbacks<T>(node: NodeProcess, target: BenchTarget, windowMs: number, work: () => Promise<T>) {
  const count = Math.ceil(windowMs / CALLBACK_INTERVAL_MS);
  const calls = target.waitForCalls(count);
  const firstDueMs = Date.now() + CALLBACK_DELAY_MS;
  await createBulkTasks(node, count, (dueAtMs) => `${target.origin}/${dueAtMs}`, firstDueMs, CALLBACK_INTERVAL_MS);
  if (Date.now() > firstDueMs) throw new Error('this machine is too busy to create tasks before they are due');
  await sleep(firstDueMs - Date.now());
  const result = await work();
  return { result, lateMs: (await withCallbackTimeout(calls)).maxLateMs };
}

export async function measureSearch(node: NodeProcess, target: BenchTarget) {
  // This search warms the caches, and gives the scale for the windows below.
  const estimateMs = await search(node, TYPED_TEXT);
  const baseline = await runWithCallbacks(node, target, BASELINE_WINDOW_MS, async () => null);
  // Both timed searches share the node with the same rate of callbacks.
  const undisturbed = await runWithCallbacks(node, target, estimateMs * 1.5, () => search(node, TYPED_TEXT));
  // With few tasks, the user types faster, so that each search is still in flight when it is aborted.
  const intervalMs = Math.ceil(Math.min(KEYSTROKE_INTERVAL_MS, undisturbed.result / 4));
  // The window covers the worst case, in which all eight searches run to their end.
  const windowMs = Math.max(BASELINE_WINDOW_MS, undisturbed.result * (TYPED_TEXT.length + 1));
  const typing = await runWithCallbacks(node, target, windowMs, () => searchWhileTyping(node, intervalMs));
  return {
    undisturbedMs: undisturbed.result,
    eighthMs: typing.result,
    baselineLateMs: baseline.lateMs,
    typingLateMs: typing.lateMs,
  };
}
