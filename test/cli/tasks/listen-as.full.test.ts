import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, before, describe, test } from 'node:test';
import { type EmbeddedNode, startNode } from '../../../src/embedded/embedded.ts';
import { runCliInProcess, spawnCli } from '../cli-harness.ts';

describe('xcron listen --as', () => {
  const TOKEN = 'the-token-of-the-node';
  let node: EmbeddedNode;
  let environment: Readonly<Record<string, string>>;
  before(async () => {
    node = await startNode({ dataDir: null, token: TOKEN });
    environment = { XCRON_SERVER: node.url, XCRON_API_TOKEN: TOKEN };
  });
  after(() => node?.stop());

  const runOnce = async (url: string) => {
    const { id } = await node.client.create({
      schedule: new Date(),
      retry: { attempts: 1 },
      callback: { url, headers: { 'x-own': '1' }, body: { a: 1 } },
    });
    return async () => {
      const [run] = await Array.fromAsync(node.client.executions(id));
      return [run?.state, run?.attempts[0]?.status, run?.attempts[0]?.excerpt];
    };
  };

  test('listen --as --forward proxies callbacks to a local server and returns its responses', async (t) => {
    const app = createServer((request, response) => {
      const { url, headers } = request;
      if (url === '/api/broken') request.destroy();
      response.writeHead(url === '/api/moved' ? 302 : 200, { location: '/elsewhere' });
      request.on('data', (body) => response.write(`${url} ${headers['x-own']} ${headers.host} ${body}`));
      request.on('end', () => response.end());
    });
    await new Promise<void>((listens) => app.listen(0, '127.0.0.1', listens));
    t.after(() => app.close());
    const host = `127.0.0.1:${(app.address() as AddressInfo).port}`;
    const listener = spawnCli(t, ['listen', '--as', 'laptop', '--forward', `http://${host}/api/`], { environment });
    await listener.waitForOutput('err', /receiving callbacks for xcron:\/\/laptop\//);

    const done = await runOnce('xcron://laptop/done?x=1');
    await listener.waitForOutput('out', /POST \/done\?x=1 {2}\{"a":1\} {2}→ 200/);
    const moved = await runOnce('xcron://laptop/moved');
    await listener.waitForOutput('out', /POST \/moved {2}\{"a":1\} {2}→ 302/);
    await runOnce('xcron://laptop/broken');
    await listener.waitForOutput('out', /POST \/broken .*→ 502/);
    assert.match(listener.err(), /xcron: http:\S+: other side closed/);

    listener.kill('SIGINT');
    const { code, err } = await listener.exited;
    assert.deepEqual([code, /3 callbacks · 0 duplicates/.test(err)], [0, true], err);
    assert.deepEqual(await done(), ['succeeded', 200, `/api/done?x=1 1 ${host} {"a":1}`]);
    assert.deepEqual(await moved(), ['failed', 302, `/api/moved 1 ${host} {"a":1}`]);
  });

  test('listen --as without --forward responds with the status given by --status', async (t) => {
    const args = ['listen', '--as', 'alone', '--status', '422', '--json', '--namespace', 'mail'];
    const listener = spawnCli(t, args, { environment });
    await listener.waitForOutput('err', /receiving callbacks/);
    const created = await fetch(`${node.url}/v1/namespaces/mail/tasks`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', authorization: `Bearer ${TOKEN}` },
      body: JSON.stringify({ schedule: new Date(), callback: { url: 'xcron://alone/x' } }),
    });
    assert.equal(created.status, 201);
    const [line] = await listener.waitForOutput('out', /.*\n/);
    const { path, status } = JSON.parse(line);
    assert.deepEqual([path, status], ['/x', 422]);
  });

  test('listen --as exits with an explanation if it is unauthorized or its options are invalid', async () => {
    const listen = (args: readonly string[], more: Readonly<Record<string, string>> = {}) =>
      runCliInProcess(['listen', ...args], { ...environment, ...more });
    const token = async (...args: readonly string[]) =>
      (await runCliInProcess(['token', 'create', 'worker', '--role', 'receiver', ...args], environment)).out;
    const worker = await token('--receive', 'billing');
    const refusals = [
      [await listen(['--as', 'mail'], { XCRON_API_TOKEN: worker }), 1, /"--receive mail" and the role receiver/],
      [await listen(['--as', 'billing'], { XCRON_API_TOKEN: 'another' }), 1, /401 /],
      [await listen(['--as', 'Büro 1/2']), 1, /lowercase letters, digits and hyphens/],
      [await listen(['--as', 'billing', '--forward', 'localhost:3000']), 2, /a URL such as/],
      [await listen(['--forward', 'http://127.0.0.1:3000']), 2, /needs --as NAME/],
      [await listen(['--as', 'billing', '--port', '9000']), 2, /cannot be used with/],
    ] as const;
    for (const [{ code, err }, wanted, message] of refusals)
      assert.deepEqual([code, message.test(err)], [wanted, true], err);
  });
});
