import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StepRecord, TraceRecord } from '../../src/trace/format.ts';
import { readTrace, writeTrace } from '../../src/trace/read-trace.ts';
import { Debugger } from '../../src/ui/debug/debugger.ts';
import { computeHighlight } from '../../src/ui/debug/highlight.ts';
import { simulate } from '../sim/simulate.ts';

const rows: string[] = [];
simulate({ seed: 16, steps: 1_000, traceLine: (line) => rows.push(JSON.stringify(line)) });
const { header, lines } = readTrace(`${rows.join('\n')}\n`);
assert.ok(header !== null);

function openDebugger(shown: readonly TraceRecord[]): Debugger {
  const debug = new Debugger(() => {});
  assert.ok(header !== null);
  debug.openFiles([{ name: 'trace.jsonl', text: writeTrace(header, shown) }]);
  debug.goToStep(0);
  return debug;
}

test('playback shows each role of an election and each committed entry once, in order', () => {
  const debug = openDebugger(lines);
  const roles: string[] = [];
  const entries: number[] = [];
  debug.play();
  for (let at = 0; debug.isPlaying; at += 1) {
    assert.equal(debug.stepIndex, at);
    const step = debug.steps[at];
    if (step?.role) roles.push(`${step.node} ${computeHighlight('raft-role', debug).state}`);
    if (step?.entry != null) {
      entries.push(step.entry);
      assert.equal(debug.trace?.committed[debug.entryPosition]?.index, step.entry);
    }
    debug.tick();
  }
  const leader = roles.find((role) => role.endsWith('leader'))?.split(' ')[0];
  const transitions = roles.filter((role) => role.startsWith(`${leader} `)).slice(0, 3);
  assert.deepEqual(transitions, [`${leader} preCandidate`, `${leader} candidate`, `${leader} leader`]);
  assert.deepEqual(
    entries,
    debug.trace?.committed.map(({ index }) => index),
  );
});

test('the debugger splits a single-node election, recorded in one trace line, into three playback steps', () => {
  const self = 'n1/i1';
  const follower = { role: 'follower', term: 0, vote: null, leader: null } as const;
  const line: StepRecord = {
    ...{ what: 'step', line: 1, atMs: 1, node: 'n1', role: 'leader', term: 1, vote: self, leader: self },
    ...{ last: 1, commit: 1, applied: 0, before: { self, ...follower } },
    moves: [{ type: 'ELECTION_DUE' }, { type: 'PRE_VOTES_WON' }, { type: 'VOTES_WON' }],
    wrote: [{ index: 1, term: 1, kind: 'noop' }],
  };
  const debug = openDebugger([line]);
  const seen = debug.steps.map((_, at) => {
    debug.goToStep(at);
    return `${computeHighlight('raft-role', debug).state} ${debug.entryPosition}`;
  });
  assert.deepEqual(seen, ['preCandidate -1', 'candidate -1', 'leader -1', 'leader 0']);
});
