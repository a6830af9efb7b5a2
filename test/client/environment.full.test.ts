import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { connect, defineJob, receive } from '../../src/client/client.ts';
import { startNode } from '../../src/embedded/embedded.ts';
import { runCliInProcess } from '../cli/cli-harness.ts';

const TASK = { schedule: '0 0 29 2 *', callback: { url: 'xcron://shop/' } };
const token = 'token-of-the-administrator';

function setVariables(t: TestContext, variables: Readonly<Record<string, string>>): void {
  Object.assign(process.env, variables);
  t.after(() => {
    for (const name of Object.keys(variables)) delete process.env[name];
  });
}

async function startInStaging(t: TestContext) {
  setVariables(t, { XCRON_NAMESPACE: 'staging' });
  const node = await startNode({ dataDir: null, token, log() {} });
  t.after(node.stop);
  return node;
}

test('XCRON_NAMESPACE applies to clients and workers, unless an option replaces it', async (t) => {
  const { url, client } = await startInStaging(t);
  const clients = [client, ...[undefined, null, 'other'].map((namespace) => connect({ url, token, namespace }))];
  const tasks = await Promise.all(clients.map((one) => one.create(TASK)));
  assert.deepEqual(
    tasks.map(({ namespace }) => namespace),
    [null, 'staging', null, 'other'],
  );
  const received = Promise.withResolvers<string>();
  const receiver = receive({ url, token, name: 'shop' }, ({ taskId }) => received.resolve(taskId));
  await Promise.all(tasks.map(({ id }) => client.run(id)));
  const taskId = await received.promise;
  await receiver.stop();
  assert.equal(taskId, tasks[1]?.id);
  const app = client.app('mail', { send: defineJob('send', { run: () => 'sent' }) });
  await app.work();
  assert.equal(await (await app.send.enqueue()).result(), 'sent');
});

test('the variable alone does not create a second copy of a task that has no namespace', async (t) => {
  const { url, client } = await startInStaging(t);
  const jobs = { bill: defineJob('bill', { schedule: TASK.schedule, run() {} }) };
  const staging = connect({ url, token });
  await client.app('shop', jobs).sync();
  const refusal = { code: 'key_taken', message: /XCRON_NAMESPACE is set.* both would run/ };
  await assert.rejects(staging.app('shop', jobs).sync(), refusal);
  await assert.rejects(staging.put('shop:bill', TASK), refusal);
  await assert.rejects(staging.putAll([TASK, { ...TASK, key: 'shop:bill' }]), refusal);
  assert.deepEqual(await Array.fromAsync(staging.list()), []);
  assert.equal((await connect({ url, token, namespace: 'staging' }).put('shop:bill', TASK)).result, 'created');
  assert.equal((await staging.put('shop:bill', TASK)).result, 'unchanged');
  await staging.cancel({ key: 'shop:bill' });
  await assert.rejects(staging.put('shop:bill', TASK), refusal);
  await client.cancel({ key: 'shop:bill' });
  assert.equal((await staging.put('shop:bill', TASK)).result, 'created');
});

test('a token that is restricted to the namespace of the variable can put a task', async (t) => {
  const { url, client } = await startInStaging(t);
  await client.put('bill', TASK);
  const create = ['token', 'create', 'staging', '--role', 'editor', '--namespace', 'staging', '--receive', 'shop'];
  const { out } = await runCliInProcess([...create, '--server', url, '--json'], { XCRON_API_TOKEN: token });
  const { task } = await connect({ url, token: JSON.parse(out).token }).put('bill', TASK);
  assert.equal(task.namespace, 'staging');
});

test('a client without a URL reads XCRON_URL, and then XCRON_SERVER', async (t) => {
  setVariables(t, { XCRON_URL: 'first', XCRON_SERVER: 'second', XCRON_NAMESPACE: '' });
  assert.throws(() => connect(), /first is not the URL of a node/);
  process.env.XCRON_URL = '';
  assert.throws(() => connect(), /second is not the URL of a node/);
  const { url, stop } = await startNode({ dataDir: null, settings: { insecure_open: true }, log() {} });
  t.after(stop);
  assert.equal((await connect({ url }).create(TASK)).namespace, null);
  process.env.XCRON_NAMESPACE = 'a/b';
  assert.throws(() => connect({ url }), /XCRON_NAMESPACE="a\/b" is not a namespace/);
});
