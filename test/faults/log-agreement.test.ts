import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Entry } from '../../src/raft/types.ts';
import { createLogAgreement } from './log-agreement.ts';

const entry = (index: number, term: number, data = `${index}`): Entry => ({ index, term, kind: 'events', data });
const log = (...terms: readonly number[]): readonly Entry[] => terms.map((term, at) => entry(at + 1, term));

test('the log agreement check accepts logs with different ranges that match where they overlap', () => {
  const found: string[] = [];
  const agreement = createLogAgreement((what) => found.push(what));
  agreement.add('n1', log(1, 1, 2));
  agreement.add('n2', log(1, 1, 2, 3).slice(1));
  agreement.add('n3', log(1, 1));
  assert.deepEqual([found, agreement.shared], [[], 3]);
});

test('the log agreement check detects an entry whose term or data differs between two nodes', () => {
  for (const other of [log(1, 2, 2), [entry(1, 1), entry(2, 1, 'x'), entry(3, 2)]]) {
    const found: string[] = [];
    const agreement = createLogAgreement((what) => found.push(what));
    agreement.add('n1', log(1, 1, 2));
    agreement.add('n2', other);
    assert.equal(found.length, 1);
    assert.match(found[0] ?? '', /^entry 2 is events of term 1.* on n1, and events of term .* on n2$/);
  }
});
