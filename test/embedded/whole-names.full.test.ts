import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { runCliInProcess } from '../cli/cli-harness.ts';
import { startCallbackTarget } from './callback-target.ts';

const ROOT_TOKEN = 'root-token';

/** Each task has one dead letter. `mail` is also the key of a task without a name, in the namespace `eu`. */
async function start(t: TestContext) {
  const clock = movableClock('2027-03-01T00:30:00Z');
  const target = await startCallbackTarget();
  target.respond = () => 400;
  const node = await startNode({ clock, token: ROOT_TOKEN });
  t.after(() => node.stop().then(() => target.close()));
  async function post(path: string, body: object, token = ROOT_TOKEN) {
    const headers = { 'content-type': 'application/json', authorization: `Bearer ${token}` };
    return (await fetch(`${node.url}/v1/${path}`, { method: 'POST', headers, body: JSON.stringify(body) })).json();
  }
  const common = { schedule: '0 1 * * *', callback: { url: target.url }, retry: { attempts: 1 } };
  await post('tasks', { ...common, name: 'Mail' });
  await post('tasks', { ...common, name: 'mail-digest', tags: ['weekly'] });
  await post('namespaces/eu/tasks', { ...common, key: 'mail' });
  await post('namespaces/us/tasks', { ...common, name: 'voicemail' });
  await clock.advance('1h');
  const xcron = (line: string, token = ROOT_TOKEN) =>
    runCliInProcess([...line.split(' '), '--server', node.url], { XCRON_API_TOKEN: token });
  return { post, xcron };
}

test('an action applies to the whole name in any case, and is safe to repeat', async (t) => {
  const { xcron } = await start(t);
  for (const [line, expected] of [
    ['task retry --name mail --dry-run', '2 runs would be retried'],
    ['task discard --name mail', '2 runs discarded'],
    ['task discard --name mail', '0 runs discarded'],
    ['task run --name MAIL --dry-run', '2 tasks would be run manually'],
    ['task pause --name mail', '2 tasks paused'],
    ['task pause --name mail', '0 tasks paused'],
    ['task cancel --name mail', '2 tasks cancelled'],
    ['task cancel --name mail', '0 tasks cancelled'],
    ['task cancel --name invoice', '0 tasks cancelled'],
    ['task discard --all', '2 runs discarded'],
    ['task cancel --all', '2 tasks cancelled'],
  ] as const) {
    const { code, out, err } = await xcron(line);
    assert.deepEqual([code, out], [0, expected], `${line}: ${err}`);
  }
});

test('an action fails if its name is only a part of other names, and lists those that the caller can read', async (t) => {
  const { post, xcron } = await start(t);
  for (const action of ['pause', 'resume', 'run', 'cancel', 'retry', 'discard', 'cancel --dry-run']) {
    const { code, err } = await xcron(`task ${action} --name ail`);
    assert.equal(code, 1, action);
    assert.match(err, /only a part of "Mail", "mail-digest", "mail", "voicemail"/);
  }
  assert.match((await xcron('task cancel --name mail --tag weekly')).err, /only a part of "mail-digest"\./);
  const { token } = await post('tokens', { name: 'us', role: 'editor', namespace: 'us' });
  assert.match((await xcron('task discard --name mail', token)).err, /only a part of "voicemail"\./);
  assert.equal((await xcron('task discard --all --dry-run')).out, '4 runs would be discarded');
});

test('name_contains selects what a list selects with name', async (t) => {
  const { post } = await start(t);
  for (const path of ['dead-letters/discard', 'tasks/bulk/cancel']) {
    assert.equal((await post(path, { filter: { name_contains: 'DIGEST' } })).done, 1);
    assert.equal((await post(path, { filter: { name_contains: 'mail' } })).done, 3);
  }
});
