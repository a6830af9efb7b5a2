import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clearDrafts, loadDraft, rebaseDraft, saveDraft } from '../../../../src/ui/tasks/editor/draft.ts';
import { buildUpdateRequest, DEFAULT_TASK_FORM } from '../../../../src/ui/tasks/editor/task-form.ts';

test('when a task changes while it is being edited, the form keeps the user’s edits, and adopts and reports the other changes', () => {
  const before = { ...DEFAULT_TASK_FORM, name: 'report', schedule: '@daily', url: 'http://a' };
  const mine = { ...before, name: 'my report', url: 'http://mine' };
  const theirs = { ...before, schedule: '@hourly', url: 'http://theirs' };
  const { draft, changes } = rebaseDraft({ form: mine, before, version: 1 }, theirs, 2);
  assert.deepEqual(draft.form, { ...before, name: 'my report', schedule: '@hourly', url: 'http://mine' });
  assert.deepEqual(
    changes.map(({ field, was, is, mine }) => [field, was, is, mine]),
    [
      ['schedule', '@daily', '@hourly', null],
      ['url', 'http://a', 'http://theirs', 'http://mine'],
    ],
  );
  assert.equal(draft.version, 2);
  assert.deepEqual(JSON.parse(buildUpdateRequest(draft.form, draft.before).text), {
    name: 'my report',
    callback: { url: 'http://mine' },
  });
});

test('drafts are stored per form until they are removed or all drafts are cleared', () => {
  const draft = { form: DEFAULT_TASK_FORM, before: DEFAULT_TASK_FORM, version: null };
  saveDraft('new', draft);
  saveDraft('edit 1', draft);
  assert.equal(loadDraft('new'), draft);
  saveDraft('new', null);
  assert.deepEqual([loadDraft('new'), loadDraft('edit 1')], [undefined, draft]);
  clearDrafts();
  assert.equal(loadDraft('edit 1'), undefined);
});
