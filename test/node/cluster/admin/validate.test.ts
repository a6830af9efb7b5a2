import assert from 'node:assert/strict';
import { test } from 'node:test';
import { validateOperation } from '../../../../src/node/cluster/admin/operations/catalog.ts';
import type { OperationValidationContext } from '../../../../src/node/cluster/admin/operations/definition.ts';
import type { Member } from '../../../../src/raft/types.ts';
import { CONFIGURED_LIMITS_MAX } from '../../../../src/tasks/cluster/named-limits.ts';
import { EMPTY_META } from '../../../../src/tasks/entities.ts';

function createContext(drained: readonly string[], unresponsive: readonly string[] = []): OperationValidationContext {
  const members = ['n1', 'n2', 'n3'].map((nodeId) => ({ nodeId, instance: 'i', kind: 'voter' }) as unknown as Member);
  return {
    self: 'n1',
    nowMs: 0,
    members,
    meta: { ...EMPTY_META, drained },
    diskBytesOf: () => null,
    isAlive: (nodeId) => !unresponsive.includes(nodeId),
  };
}

const validateRemoval = (nodeId: string, context: OperationValidationContext, acceptLostMajority = false): string => {
  const verdict = validateOperation({ type: 'remove-member', nodeId, acceptLostMajority }, context);
  return verdict.kind === 'refused' ? verdict.code : verdict.kind;
};

test('removing the last node that can send callbacks is refused', () => {
  assert.equal(validateRemoval('n3', createContext(['n1', 'n2'])), 'would_leave_no_sender');
  assert.equal(validateRemoval('n3', createContext(['n1'])), 'go');
  assert.equal(validateRemoval('n2', createContext(['n1'], ['n3'])), 'would_lose_majority');
});

test('remove-member is allowed if another node can still send callbacks, or if accept_lost_majority is set', () => {
  assert.equal(validateRemoval('n2', createContext(['n1', 'n2', 'n3'])), 'go');
  assert.equal(validateRemoval('n3', createContext(['n1', 'n2'], ['n3'])), 'go');
  assert.equal(validateRemoval('n3', createContext(['n1', 'n2']), true), 'go');
  const singleNode = createContext([]);
  assert.equal(
    validateRemoval('n1', { ...singleNode, members: singleNode.members.slice(0, 1) }),
    'go',
    'Raft itself refuses to remove the last voter',
  );
});

test('set-target sets and clears a concurrency limit, up to a maximum number of targets', () => {
  const context = createContext([]);
  const set = (
    target: string,
    concurrency: number | null,
    targets: Readonly<Record<string, { concurrency: number }>>,
  ) =>
    validateOperation({ type: 'set-target', target, concurrency }, { ...context, meta: { ...context.meta, targets } })
      .kind;
  const known = { 'http://a': { concurrency: 2 } };
  assert.deepEqual(
    [set('http://a', 2, known), set('http://a', 3, known), set('http://a', null, known)],
    ['already', 'go', 'go'],
  );
  assert.equal(set('http://b', null, known), 'already');
  const many = Object.fromEntries(
    Array.from({ length: CONFIGURED_LIMITS_MAX }, (_, at) => [`http://${at}`, { concurrency: 2 }]),
  );
  assert.deepEqual([set('http://a', 2, many), set('http://1', 3, many)], ['refused', 'go']);
});

test('set-limit keeps the current value of an omitted setting', () => {
  const rate = { count: 10, perMs: 1_000 };
  const context = createContext([]);
  const known = { ...context, meta: { ...context.meta, limits: { mail: { rate } } } };
  const set = (concurrency: number) =>
    validateOperation({ type: 'set-limit', name: 'mail', limit: { concurrency } }, known);
  const events = [{ type: 'LimitSet', name: 'mail', limit: { concurrency: 2, rate } }];
  assert.deepEqual(set(2), { kind: 'go', events });
});

test('calendar limits apply per namespace under a total', () => {
  const fill = (prefixes: readonly string[]) =>
    Object.fromEntries(prefixes.flatMap((prefix) => Array.from({ length: 200 }, (_, at) => [`${prefix}c${at}`, 'a'])));
  const validate = (name: string, calendars: Record<string, string>): string => {
    const context = { ...createContext([]), meta: { ...EMPTY_META, calendars } };
    const verdict = validateOperation({ type: 'set-calendar', name, days: 'b' }, context);
    return verdict.kind === 'refused' ? verdict.message : verdict.kind;
  };
  const oneFull = fill(['mail/']);
  assert.match(validate('mail/new', oneFull), /200 calendars in the namespace mail/);
  for (const name of ['mail/c0', 'mail2/new', 'new']) assert.equal(validate(name, oneFull), 'go');
  const tenFull = fill(Array.from({ length: 10 }, (_, at) => `team${at}/`));
  assert.match(validate('shop/new', tenFull), /2000 calendars in all namespaces together/);
  assert.equal(validate('new', tenFull), 'go');
  const large = { 'mail/large': '1'.repeat(400_000) };
  assert.match(validate('mail/new', large), /in the namespace mail have too many excluded days/);
  assert.equal(validate('shop/new', large), 'go');
});
