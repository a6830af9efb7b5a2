import assert from 'node:assert/strict';
import { test } from 'node:test';
import { serveCluster } from '../../harness/served-cluster.ts';

const ADMIN = 'an-admin-token-that-is-long-enough-for-the-node';

test('the idempotency key of a deleted job is refused for a token that could not access the job', async (t) => {
  const served = await serveCluster(['n1'], Date.UTC(2027, 0, 1), ADMIN);
  t.after(() => served.stop());
  const send = (token: string, method: 'GET' | 'POST' | 'DELETE', path: string, json?: object) =>
    served.request(method, path, { headers: { authorization: `Bearer ${token}` }, json });
  const createToken = async (name: string): Promise<string> =>
    (await send(ADMIN, 'POST', '/v1/tokens', { name, role: 'editor', tags: [name] })).json.token;
  async function enqueue(token: string, key: string) {
    const job = { app: 'mail', job: 'send', idempotency_key: key, options: { retention: '1m' } };
    return (await send(token, 'POST', '/v1/jobs', { jobs: [job] })).json.items[0];
  }
  const shop = await createToken('shop');
  const blog = await createToken('blog');
  const jobs = [await enqueue(shop, 'tagged'), await enqueue(ADMIN, 'untagged')];
  for (const { id } of jobs) await send(ADMIN, 'DELETE', `/v1/tasks/${id}`);
  await served.advanceTo(served.clock.nowMs() + 300_000);
  for (const { id } of jobs) assert.equal((await send(ADMIN, 'GET', `/v1/tasks/${id}`)).status, 404);

  for (const key of ['tagged', 'untagged']) assert.equal((await enqueue(blog, key)).error?.code, 'key_taken', key);
  for (const token of [shop, ADMIN]) assert.equal((await enqueue(token, 'tagged')).duplicate, true);
});
