import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command, PutTask, TaskDraft } from '../../../src/tasks/decide/command.ts';
import { applyFeatureGates } from '../../../src/tasks/decide/feature-gates.ts';
import { FEATURE_LEVELS } from '../../../src/tasks/log/entry-version.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { draft, Scenario } from '../scenario.ts';

const isAccepted = (schedule: string): boolean =>
  applyFeatureGates(FEATURE_LEVELS.runs - 1, { type: 'CreateTask', draft: draft({ schedule }), idempotency: null }).ok;

test('during an upgrade, only cron expressions that an older member cannot compute are rejected', () => {
  for (const expression of ['0 9 LW * *', '0 9 15W * *', '0 9 L-3 * *', '0 9 * * 1#1,1#3', '0 9 * * 1,5#2'])
    assert.equal(isAccepted(expression), false, expression);
  for (const expression of ['0 9,17 * * 5#2', '0,30 9 * * MON#1', '0 9 L * *', '0 9 * * 5L'])
    assert.equal(isAccepted(expression), true, expression);
});

test('during an upgrade, only a single If-Match version or a wildcard is accepted as a condition', () => {
  const downgrade = (version: PutTask['version'], type: 'PutTask' | 'PauseTask' = 'PutTask') => {
    const command =
      type === 'PutTask'
        ? { type, draft: { ...draft(), key: 'k' }, version }
        : ({ type, taskId: '1' as TaskId, version } as Command);
    const result = applyFeatureGates(FEATURE_LEVELS.runs, command);
    return result.ok && 'version' in result.value ? result.value.version : 'refused';
  };
  const one = { taskId: '1' as TaskId, version: 3 };
  assert.equal(downgrade({ match: [one] }), 3);
  assert.deepEqual([downgrade({ match: 'any' }), downgrade({ match: 'any' }, 'PauseTask')], ['any', null]);
  for (const conditions of [{ match: [one, one] }, { noneMatch: 'any' }, { match: [one], noneMatch: [] }] as const)
    assert.equal(downgrade(conditions), 'refused', JSON.stringify(conditions));
});

test('during an upgrade, notification options other than the URL are rejected', () => {
  const rejectedPath = (changes: Partial<TaskDraft>) => {
    const result = applyFeatureGates(FEATURE_LEVELS.runs, {
      type: 'UpdateTask',
      taskId: '1' as TaskId,
      version: null,
      changes,
    });
    return result.ok ? null : result.error.errors[0]?.path;
  };
  const url = 'https://example.com/told';
  assert.equal(rejectedPath({ onFailure: { url }, onSuccess: { url } }), null);
  assert.equal(rejectedPath({ onFailure: { url, recovered: true } }), '/on_failure');
  assert.equal(rejectedPath({ onSuccess: { url, headers: { 'x-a': '1' } } }), '/on_success');
});

test('during an upgrade, a URL that references a secret is rejected', () => {
  const url = `https://example.com/told?token=\${secret:chat}`;
  const rejectedPath = (changes: Partial<TaskDraft>) => {
    const result = applyFeatureGates(FEATURE_LEVELS.runs, {
      type: 'UpdateTask',
      taskId: '1' as TaskId,
      version: null,
      changes,
    });
    return result.ok ? null : result.error.errors[0]?.path;
  };
  assert.equal(rejectedPath({ callback: { ...draft().callback, url } }), '/callback/url');
  assert.equal(rejectedPath({ onFailure: { url } }), '/on_failure');
  assert.equal(rejectedPath({ onSuccess: { url } }), '/on_success');
});

test('during an upgrade, an update writes no events that older members cannot read', () => {
  const scenario = new Scenario();
  scenario.version = FEATURE_LEVELS.runs;
  scenario.create({ schedule: '0 9 * * *' });
  assert.equal(scenario.when({ type: 'UpdateTask', version: null, changes: { expect: null, name: 'x' } }), null);
  const written = scenario.entries.flatMap(({ pairs }) =>
    pairs.flatMap(({ events }) => events.map(({ type }) => type)),
  );
  assert.deepEqual(written, ['TaskCreated', 'TaskUpdated']);
});

test('during an upgrade, namespaces are rejected, because an older leader would ignore them', () => {
  const drafted = { ...draft(), key: 'k' };
  const put: PutTask = { type: 'PutTask', draft: drafted, version: null };
  assert.equal(applyFeatureGates(FEATURE_LEVELS.runs, put).ok, true);
  assert.equal(applyFeatureGates(FEATURE_LEVELS.runs, { ...put, draft: { ...drafted, namespace: 'mail' } }).ok, false);
  const cancel = { type: 'CancelTask', taskId: '1' as TaskId, version: null, namespace: 'mail' } as const;
  assert.equal(applyFeatureGates(FEATURE_LEVELS.runs, cancel).ok, false);
});

test('during an upgrade, if_past is rejected', () => {
  const command = { type: 'CreateTask', draft: { ...draft(), ifPast: 'run' }, idempotency: null } as const;
  const result = applyFeatureGates(FEATURE_LEVELS.pastInstants - 1, command);
  assert.equal(!result.ok && result.error.errors[0]?.path, '/if_past');
  assert.ok(applyFeatureGates(FEATURE_LEVELS.pastInstants, command).ok);
});

test('the discord format and User-Agent are rejected until every member has entry version 10', () => {
  const url = 'https://example.com/notify';
  const cases: readonly (readonly [Partial<TaskDraft>, string])[] = [
    [{ onFailure: { url, format: 'discord' } }, '/on_failure/format'],
    [{ onSuccess: { url, format: 'discord' } }, '/on_success/format'],
    [{ callback: { ...draft().callback, headers: { 'User-Agent': 'a' } } }, '/callback/headers'],
    [{ onFailure: { url, headers: { 'user-agent': 'a' } } }, '/on_failure/headers'],
    [{ onSuccess: { url, headers: { 'USER-AGENT': 'a' } } }, '/on_success/headers'],
  ];
  for (const [changes, path] of cases) {
    const command = { type: 'UpdateTask', taskId: '1' as TaskId, version: null, changes } as const;
    const result = applyFeatureGates(9, command);
    assert.equal(result.ok ? null : result.error.errors[0]?.path, path);
    assert.ok(applyFeatureGates(10, command).ok);
  }
});
