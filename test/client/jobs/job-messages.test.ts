import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, defineJob, SnoozeError } from '../../../src/client/client.ts';
import { describeJob } from '../../../src/client/worker/worker-job.ts';

test("the worker's log names the job, but no other path", () => {
  const job = { method: 'POST', path: '/mail', headers: { 'webhook-id': '7-1' }, body: '{"job":"mail"}' };
  assert.equal(describeJob(job), 'attempt 1 of run 7-1 (job mail)');
  assert.equal(describeJob({ ...job, path: '/secret' }), 'attempt 1 of run 7-1');
  assert.equal(describeJob({ ...job, body: null }), 'attempt 1 of run 7-1');
});

test('the message of a snooze names its limits, unless the handler gives one', () => {
  assert.match(new SnoozeError('30d').message, /give_up_after.*seven days/);
  assert.equal(new SnoozeError('1s', 'not ready').message, 'not ready');
  assert.throws(() => new SnoozeError('soon'), /the snooze is soon/);
});

test('maxWait in milliseconds is rejected by its name', async () => {
  const client = connect({ url: 'http://127.0.0.1:1' });
  const { mail } = client.app('shop', { mail: defineJob('mail', { run() {} }) });
  const options = { key: 'a', debounce: '1s', maxWait: 5000, signal: AbortSignal.abort() };
  await assert.rejects(mail.schedule(undefined, options), /maxWait .* unit/);
});
