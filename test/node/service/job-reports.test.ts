import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ok, refused } from '../../../src/lib/base/result.ts';
import { JobReportHandler } from '../../../src/node/service/job-reports.ts';
import { formatSecretReference } from '../../../src/tasks/callbacks/redact-secrets.ts';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import { ERROR_STACK_BYTES_MAX, ERROR_TYPE_CHARS_MAX, JOB_MESSAGE_CHARS_MAX } from '../../../src/tasks/limits.ts';
import { GroupScenario } from '../../tasks/notifications/group-scenario.ts';
import { draft } from '../../tasks/scenario.ts';

const KEY = formatSecretReference('key');
const CALLBACK = {
  ...draft().callback,
  url: `https://shop.example/?t=${formatSecretReference('query')}`,
  headers: { authorization: `Bearer ${formatSecretReference('oauth')}`, 'x-key': KEY },
};

/** The value of a secret is `NAMESPACE/NAME`. The task's callback is replaced while its job runs. */
function createRedactor(fields: Partial<TaskDraft> = {}) {
  const given = new GroupScenario();
  const taskId = given.start({ namespace: 'shop', schedule: '* * * * *', callback: CALLBACK, ...fields });
  assert.equal(given.when({ type: 'UpdateTask', version: null, changes: { callback: draft().callback } }), null);
  const handler = new JobReportHandler({
    projection: { readTaskSummary: async () => given.task, readExecution: async () => given.run(1) },
    secrets: {
      read: (name, namespace) => (name === 'oauth' ? refused('no file') : ok([`${namespace}/${name}`])),
      listNames: () => ['key', 'query', 'unused'],
    },
    tokens: {
      listRecent: (name) => (name === 'oauth' ? ['current-token', 'replaced-token'] : []),
      listNames: () => ['oauth'],
    },
    signature: 'default',
  });
  return handler.createRedactor({ taskId, run: 1, attempt: 1 }, 'token-for-reports');
}

test('every credential that a job was sent with is redacted from its result, message and error (I11)', async () => {
  const redactor = await createRedactor();
  for (const [value, name] of [
    ['shop/key', 'key'],
    ['shop/query', 'query'],
    ['shop/default', 'default'],
    ['current-token', 'oauth'],
    ['replaced-token', 'oauth'],
    ['token-for-reports', 'xcron-report-token'],
  ] as const) {
    const { errorType, errorStack } = redactor.error({ errorType: value, errorStack: value });
    for (const text of [redactor.text(value), redactor.message(value), errorType, errorStack])
      assert.equal(text, formatSecretReference(name));
  }
  assert.equal((await createRedactor({ signature: 'own' })).text('shop/own'), formatSecretReference('own'));
});

test('if the former callback was not retained, every whole secret of the namespace is redacted', async () => {
  const redactor = await createRedactor({ callback: { ...CALLBACK, body: JSON.stringify('x'.repeat(5_000)) } });
  const quoted = 'shop/key shop/unused current-token';
  const { errorType, errorStack } = redactor.error({ errorType: quoted, errorStack: quoted });
  for (const text of [redactor.text(quoted), redactor.message(quoted), errorType, errorStack])
    assert.equal(text, ['key', 'unused', 'oauth'].map(formatSecretReference).join(' '));
  assert.equal(redactor.message('shop/unu'), 'shop/unu', 'a guessed prefix is not confirmed');
  assert.equal((await createRedactor()).text('shop/unused'), 'shop/unused');
});

test('a secret that a worker has cut is removed, and a message ends after 16 truncated parts', async () => {
  const { message } = await createRedactor();
  assert.equal(message('a curre[truncated] b repla'), 'a [truncated] b ');
  assert.equal(message('x[truncated]'.repeat(20)).match(/x/g)?.length, 16);
});

test('a report keeps its size limits if references are longer than their secrets', async () => {
  const { message, error } = await createRedactor();
  const fill = (chars: number): string => ''.padEnd(chars, 'shop/key ');
  const thrown = error({ errorType: fill(ERROR_TYPE_CHARS_MAX), errorStack: fill(ERROR_STACK_BYTES_MAX) });
  assert.equal(message(fill(JOB_MESSAGE_CHARS_MAX)).length, JOB_MESSAGE_CHARS_MAX);
  assert.equal(thrown.errorType?.length, ERROR_TYPE_CHARS_MAX);
  assert.equal(thrown.errorStack?.length, ERROR_STACK_BYTES_MAX);
});
