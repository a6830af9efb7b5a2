import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { TraceHeader, TraceRecord } from '../../src/trace/format.ts';
import { findNodeDowntimes, isDownAt } from '../../src/trace/node-downtime.ts';
import { readTrace, writeTrace } from '../../src/trace/read-trace.ts';
import { TraceIndex } from '../../src/trace/trace-index.ts';
import type { ApiClient, ApiResult } from '../../src/ui/api/client.ts';
import { unreachableProblem } from '../../src/ui/api/problem.ts';
import { type TraceBatch, watchTraces } from '../../src/ui/debugger/live-trace.ts';

const header: TraceHeader = {
  format: 'xcron-trace',
  version: 1,
  source: 'live',
  clusterId: 'home',
  nodes: ['n1', 'n2'],
  made: 'manually',
};
const note = (node: string, atMs: number): TraceRecord => ({ what: 'note', line: atMs, atMs, node, kind: 'seen' });

interface Node {
  readonly answered?: boolean;
  readonly skipped?: number;
  readonly restarted?: boolean;
}

const response = (atMs: number, n1: Node = {}, n2: Node = {}): ApiResult<unknown> => {
  const nodes = Object.entries({ n1, n2 }).map(([node_id, { answered = true, skipped = 0, restarted = false }]) => ({
    node_id,
    answered,
    skipped,
    restarted,
  }));
  return { ok: true, value: { header, cursor: '', nodes, items: [note('n1', atMs)] } };
};
const UNREACHABLE: ApiResult<unknown> = { ok: false, problem: unreachableProblem() };

/** Returns the trace batches that the watcher emits for these responses. */
async function collectBatches(
  { mock }: TestContext,
  responses: readonly ApiResult<unknown>[],
): Promise<readonly TraceBatch[]> {
  const batches: TraceBatch[] = [];
  const remaining = [...responses];
  mock.timers.enable({ apis: ['setTimeout'] });
  await new Promise<void>((resolve) => {
    const get = async (): Promise<unknown> => {
      const next = remaining.shift();
      if (next !== undefined) {
        setImmediate(() => mock.timers.runAll());
        return next;
      }
      watch.stop();
      resolve();
      return UNREACHABLE;
    };
    const watch = watchTraces(
      { get } as Pick<ApiClient, 'get'> as ApiClient,
      { received: (received) => void batches.push(received), onError() {} },
      () => false,
    );
  });
  return batches;
}

const buildIndex = (batches: readonly TraceBatch[]): TraceIndex => {
  const trace = new TraceIndex(header, { linesMax: 100, entriesMax: 100 });
  for (const { lines } of batches) trace.append(lines);
  return trace;
};
const downtimes = (trace: TraceIndex, node: string) =>
  findNodeDowntimes(trace, node).map(({ kind, fromMs, toMs }) => [kind, fromMs, toMs]);

test('the live trace marks all nodes as unobserved while the node that serves the dashboard is down', async (t) => {
  const batches = await collectBatches(t, [
    response(1),
    UNREACHABLE,
    UNREACHABLE,
    response(9, { restarted: true, skipped: 3 }, { skipped: 40 }),
  ]);
  const trace = buildIndex(batches);
  assert.deepEqual([[...trace.unseen.nodes], trace.unseen.lines, trace.skipped], [['n1', 'n2'], 43, 0]);
  assert.deepEqual(downtimes(trace, 'n1'), [['does not answer', 1, 9]]);
  assert.deepEqual(downtimes(trace, 'n2'), [['is not seen', 1, 9]], 'n2 is read through n1');
  const [downtime] = findNodeDowntimes(trace, 'n1');
  assert.ok(downtime !== undefined && isDownAt(downtime, downtime.from) && !isDownAt(downtime, downtime.to ?? 0));
  assert.ok(trace.line((downtime.to ?? 0) + 1)?.what !== 'step', 'the gap precedes the first line after the recovery');
});

test('a saved trace keeps separate counts of lines missed during a lost connection and lines dropped by sampling', async (t) => {
  const batches = await collectBatches(t, [response(1), UNREACHABLE, response(9, { skipped: 3 }, { skipped: 40 })]);
  const read = readTrace(
    writeTrace(
      header,
      batches.flatMap((received) => received.lines),
    ),
  );
  assert.ok(read.header !== null && read.problem === null);
  const trace = buildIndex([read]);
  assert.deepEqual([[...trace.unseen.nodes], trace.unseen.lines, trace.skipped], [['n1', 'n2'], 43, 0]);
});

test('when the node that serves the live trace recovers, a peer whose missed lines then arrive is shown without a gap', async (t) => {
  const batches = await collectBatches(t, [response(1), UNREACHABLE, response(9)]);
  const trace = buildIndex(batches);
  assert.deepEqual([[...trace.unseen.nodes], trace.unseen.lines], [['n1'], 0]);
  assert.deepEqual(downtimes(trace, 'n2'), [['is not seen', 1, 9]]);
});

test('the live trace marks a member as down until it responds again, and counts other skipped lines as sampled out', async (t) => {
  const batches = await collectBatches(t, [
    response(1),
    response(2, {}, { answered: false }),
    response(3, { skipped: 5 }),
  ]);
  assert.deepEqual(downtimes(buildIndex(batches.slice(0, 2)), 'n2'), [['does not answer', 2, null]]);
  const trace = buildIndex(batches);
  assert.deepEqual(downtimes(trace, 'n2'), [['does not answer', 2, 3]]);
  assert.deepEqual([trace.unseen.lines, trace.skipped], [0, 5]);
});

test('a silent leader is not observed from the election of its successor until its next step', () => {
  const step = (node: string, atMs: number, role: string, term: number) =>
    ({ what: 'step', line: atMs, atMs, node, role, term, commit: 0 }) as TraceRecord;
  const findPeriods = (...later: TraceRecord[]) => {
    const trace = new TraceIndex(header, { linesMax: 10, entriesMax: 10 });
    trace.append([step('n1', 1, 'leader', 1), ...later]);
    return findNodeDowntimes(trace, 'n1').map(({ fromMs, toMs }) => [fromMs, toMs]);
  };
  const elected = step('n2', 5, 'leader', 2);
  assert.deepEqual(findPeriods(elected), [[5, null]]);
  assert.deepEqual(findPeriods(elected, step('n1', 9, 'follower', 2)), [[5, 9]]);
  assert.deepEqual(findPeriods(elected, step('n1', 9, 'leader', 1)), [], 'a partitioned leader is still observed');
  assert.deepEqual(findPeriods(step('n1', 4, 'follower', 2), elected), [], 'it stepped down first');
});
