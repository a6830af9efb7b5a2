import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pino } from 'pino';
import type { InstanceId, NodeId } from '../../src/raft/types.ts';
import { createNodeEventLogger, createOperationLogger } from '../../src/server/node-events.ts';
import { StorageFailed } from '../../src/store/log/log-store.ts';
import { createQueueStats } from '../support/queue-stats-fixture.ts';

test('a warning about missing log entries is logged only when the role changes to recovering', () => {
  const warnings: string[] = [];
  const log = pino({ level: 'warn' }, { write: (line: string) => warnings.push(String(JSON.parse(line).msg)) });
  const { roleChanged } = createNodeEventLogger(log, '/var/lib/xcron', assert.fail, {
    onDiskFull: assert.fail,
    onFenced: assert.fail,
  });
  roleChanged('follower', 3);
  assert.deepEqual(warnings, []);
  roleChanged('recovering', 3);
  assert.match(warnings.join(), /entries are missing.*Check the disk/);
});

test('admin operations are logged with their actor and outcome, as a warning unless they succeeded', () => {
  const lines: Readonly<Record<string, unknown>>[] = [];
  const log = pino({ base: null, timestamp: false }, { write: (line: string) => lines.push(JSON.parse(line)) });
  const { operationStarted, operationFinished, memberAdmitted, membersChanged } = createOperationLogger(log);
  const request = { operation: { type: 'promote-member', nodeId: 'n4' }, by: 'token' } as const;
  operationStarted(request);
  operationFinished({ ...request, end: { kind: 'done' } });
  operationFinished({ ...request, end: { kind: 'refused', reason: 'not now' } });
  operationFinished({ ...request, end: { kind: 'unknown' } });
  memberAdmitted({ nodeId: 'n5' as NodeId, instance: 'i5' as InstanceId, kind: 'learner' });
  membersChanged({
    members: [{ nodeId: 'n1' as NodeId, instance: 'i1' as InstanceId, kind: 'voter' }],
    featureLevel: 5,
  });
  const info = 30;
  const warn = 40;
  assert.deepEqual(
    lines.map(({ level, outcome, reason }) => [level, outcome, reason]),
    [
      [info, undefined, undefined],
      [info, 'done', undefined],
      [warn, 'refused', 'not now'],
      [warn, 'unknown', undefined],
      [info, undefined, undefined],
      [info, undefined, undefined],
    ],
  );
  for (const { operation, details, by } of lines.slice(0, 4))
    assert.deepEqual([operation, details, by], ['promote-member', { nodeId: 'n4' }, 'token']);
  assert.equal(lines[4]?.member, 'n5');
  assert.deepEqual([lines[5]?.members, lines[5]?.feature_level], [['n1 voter'], 5]);
});

test('the backlog warning includes the queue’s name, depth and age, and the reason why it is blocked', () => {
  const lines: Readonly<Record<string, unknown>>[] = [];
  const log = pino({ base: null, timestamp: false }, { write: (line: string) => lines.push(JSON.parse(line)) });
  const { queueBehind } = createNodeEventLogger(log, '/var/lib/xcron', assert.fail, {
    onDiskFull: assert.fail,
    onFenced: assert.fail,
  });
  queueBehind(createQueueStats({ namespace: 'shop', limit: 'crm', depth: 900, blockedBy: 'rate_limit' }), 12_300);
  const [{ msg, ...fields } = {}] = lines;
  assert.match(String(msg), /^a queue is falling behind/);
  assert.deepEqual(fields, {
    level: 40,
    target: 'https://api.example',
    namespace: 'shop',
    limit: 'crm',
    kind: 'first_attempt',
    waiting: 900,
    age_s: 12,
    blocked_by: 'rate_limit',
  });
});

test('a node that fails to mark its log as stale cancels its automatic restart after a full disk, and logs the remedy', () => {
  const remedies: string[] = [];
  const log = pino({ level: 'error' }, { write: (line: string) => remedies.push(String(JSON.parse(line).remedy)) });
  let mayRestart = (): boolean => assert.fail('no restart is pending');
  const onDiskFull = (check: () => boolean): void => {
    mayRestart = check;
  };
  const events = createNodeEventLogger(log, '/var/lib/xcron', assert.fail, { onDiskFull, onFenced: assert.fail });
  events.failed('storage', new StorageFailed('persist', Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' })));
  assert.equal(mayRestart(), true);
  events.fencingFailed();
  assert.equal(mayRestart(), false);
  assert.match(remedies.at(-1) ?? '', /empty the data directory/);
});
