import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TraceHeader, TraceRecord } from '../../src/trace/format.ts';
import { writeTrace } from '../../src/trace/read-trace.ts';
import { Debugger } from '../../src/ui/debug/debugger.ts';

const header: TraceHeader = {
  ...{ format: 'xcron-trace', version: 1, source: 'sim', clusterId: 'c', made: 'manually' },
  nodes: ['n1', 'n2', 'n3'],
};
const step = (line: number, node: string, role: 'leader' | 'follower', term: number): TraceRecord => ({
  ...{ what: 'step', line, atMs: line, node, role, term, vote: null, leader: null },
  ...{ last: 1, commit: 1, applied: 1 },
});

test('the debugger selects the current leader by default, and never a node that is down', () => {
  const debug = new Debugger(() => {});
  const lines: readonly TraceRecord[] = [
    step(1, 'n1', 'leader', 1),
    step(2, 'n2', 'follower', 1),
    { what: 'note', line: 3, atMs: 3, node: 'n1', kind: 'stopped' },
    step(4, 'n3', 'leader', 2),
    { what: 'note', line: 5, atMs: 5, node: 'n1', kind: 'started' },
    step(6, 'n1', 'follower', 2),
  ];
  debug.openFiles([{ name: 'trace.jsonl', text: writeTrace(header, lines) }]);
  const shown = lines.map((_, lineIndex) => {
    debug.goTo(lineIndex);
    return debug.node;
  });
  assert.deepEqual(shown, ['n1', 'n1', 'n2', 'n3', 'n3', 'n3']);
});
