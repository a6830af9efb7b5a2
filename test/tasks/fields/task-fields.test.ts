import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseRfc3339 } from '../../../src/api/http/requests/task-draft.ts';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import { applyFeatureGates } from '../../../src/tasks/decide/feature-gates.ts';
import { TASK_FIELD_ENTRIES } from '../../../src/tasks/fields/task-fields.ts';
import { ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { draft } from '../scenario.ts';

const CHECKS = {
  validateUrl: () => null,
  validateHeaders: () => [],
  validateSignature: () => null,
  readInstant: parseRfc3339,
};

test('every task field has a unique property name and storage position', () => {
  const members = TASK_FIELD_ENTRIES.map(([, { member }]) => member);
  assert.equal(new Set(members).size, members.length);
  const positions = TASK_FIELD_ENTRIES.map(([, { position }]) => position).filter((place) => typeof place === 'number');
  assert.equal(new Set(positions).size, positions.length, `a number occurs twice among ${positions.join()}`);
});

for (const [name, { member, since, example, choiceLabels = {}, ...field }] of TASK_FIELD_ENTRIES) {
  test(`${name} is rejected until every member can read entries of version ${since}`, () => {
    assert.ok(since <= ENTRY_VERSION, 'the field needs a newer entry version than this release has');
    const typed = example ?? Object.keys(choiceLabels).at(-1) ?? '';
    const value = field.read(field.parseInput(typed), CHECKS);
    assert.ok(value.ok && value.value !== field.defaultValue, `${typed} is invalid or the default value`);
    const changes: Partial<TaskDraft> = { [member]: value.value };
    const refusalAt = (level: number) =>
      [
        { type: 'CreateTask', draft: draft(changes), idempotency: null } as const,
        { type: 'UpdateTask', taskId: '1' as TaskId, version: null, changes } as const,
      ].map((command) => {
        const result = applyFeatureGates(level, command);
        return result.ok ? null : result.error.errors[0]?.path;
      });
    assert.deepEqual(refusalAt(since), [null, null]);
    if (since > 1) assert.deepEqual(refusalAt(since - 1), [`/${name}`, `/${name}`]);
  });
}
