import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseRpcMessage } from '../../../src/node/rpc/messages.ts';
import type { TracePage } from '../../../src/trace/trace-page.ts';
import { withCluster } from '../../harness/cluster-actions.ts';
import { until } from '../../harness/wait.ts';

test('any node can page through the trace of another member, and gets null if it is unreachable', () =>
  withCluster(async (cluster) => {
    const [local, other] = cluster.nodes();
    assert.ok(local !== undefined && other !== undefined);
    const past = await local.node.view('trace', {
      nodeId: other.nodeId,
      cursor: null,
      span: { fromMs: 0, untilMs: Number.MAX_SAFE_INTEGER },
    });
    assert.ok(past?.lines.some((line) => line.what === 'step' && (line.moves?.length ?? 0) > 0));
    assert.equal(other.node.tracer.isOn, false);
    const fetchPage = async (page: TracePage | null): Promise<TracePage> => {
      const line = page?.lines.at(-1)?.line ?? 0;
      return (
        (await local.node.view('trace', {
          nodeId: other.nodeId,
          cursor: page === null ? null : { epoch: page.epoch, line },
        })) ?? assert.fail()
      );
    };
    let page = await fetchPage(null);
    assert.equal(other.node.tracer.isOn, true);
    await until(
      async () => {
        const next = await fetchPage(page.lines.length === 0 ? null : page);
        const [first] = next.lines;
        if (page.lines.length > 0 && first !== undefined) assert.equal(first.line, (page.lines.at(-1)?.line ?? 0) + 1);
        if (next.lines.length > 0) page = next;
        return page.lines.some(
          (line) => line.what === 'step' && line.got?.some(({ kind }) => kind.startsWith('heartbeat')) === true,
        );
      },
      () => JSON.stringify(page),
    );
    // This cursor is from another incarnation of that node, so its record number is meaningless.
    const restarted = await local.node.view('trace', {
      nodeId: other.nodeId,
      cursor: { epoch: page.epoch + 1, line: 1_000_000 },
    });
    assert.equal(restarted?.epoch, page.epoch);
    assert.ok((restarted?.lines.length ?? 0) > 0);
    assert.equal(await local.node.view('trace', { nodeId: 'n9', cursor: null }), null);
    other.kill();
    assert.equal(await local.node.view('trace', { nodeId: other.nodeId, cursor: null }), null);
  }));

test('malformed trace RPC messages are rejected', () => {
  const page = { epoch: 1, skipped: 0, lines: [{ line: 1 }] };
  for (const note of [
    { kind: 'trace-asked', askId: 1, place: null },
    { kind: 'trace-asked', askId: 1, place: { epoch: 1, line: 2 } },
    { kind: 'trace-asked', askId: 1, place: null, span: { fromMs: 1, untilMs: 2 } },
    { kind: 'trace-asked', askId: 1, place: null, query: { task: '1', run: 2, heartbeats: false } },
    { kind: 'trace-told', askId: 1, page },
  ])
    assert.notEqual(parseRpcMessage(note), null, JSON.stringify(note));
  for (const note of [
    { kind: 'trace-asked', askId: 'x', place: null },
    { kind: 'trace-asked', askId: 1, place: 7 },
    { kind: 'trace-asked', askId: 1, place: null, span: { fromMs: 'x', untilMs: 2 } },
    { kind: 'trace-asked', askId: 1, place: { epoch: 1 } },
    { kind: 'trace-asked', askId: 1, place: null, query: null },
    { kind: 'trace-asked', askId: 1, place: null, query: { task: 1 } },
    { kind: 'trace-told', askId: 1, page: null },
    { kind: 'trace-told', askId: 1, page: { ...page, lines: 'all' } },
    { kind: 'trace-told', askId: 1, page: { ...page, lines: [null] } },
  ])
    assert.equal(parseRpcMessage(note), null, JSON.stringify(note));
});
