import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { open, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { Agent, request } from 'undici';
import { storageTrouble } from '../../../src/cli/serve/storage-failure.ts';
import { createSelfSigned } from '../../dispatch/self-signed.ts';
import { startReadyNode } from '../../node/running-node.ts';
import { serveHere } from '../../whole/serving-here.ts';
import { MAIN, run, runHere, start, takenPort, temporaryDirectory } from '../running.ts';

const VERSION = JSON.parse(readFileSync(new URL('../../../package.json', import.meta.url), 'utf8')).version;

const serve = (t: TestContext, directory: string, ...more: readonly string[]) =>
  start(t, ['serve', '--http-port', '0', '--data-dir', 'd', ...more], { directory });

async function serving(t: TestContext, directory: string, ...more: readonly string[]) {
  const node = serve(t, directory, ...more);
  const [, url = ''] = await node.until('out', /listens on (http:\S+)/);
  await node.until('err', /"msg":"ready"/);
  return { node, url };
}

/** What `xcron serve` prints, with exit code 74, about a directory on which no node can start. */
async function refusal(dataDir: string, nodeId: string): Promise<string> {
  const error = await startReadyNode(dataDir, [], undefined, { nodeId }).then(
    (node) => node.stop(),
    (reason) => reason,
  );
  const trouble = storageTrouble(error, dataDir);
  return `${trouble?.message}\n${trouble?.remedy}`;
}

describe('xcron serve', () => {
  test('says where it is, takes its own curl line, sends the callback, stops in order, and starts again', async (t) => {
    const directory = temporaryDirectory(t);
    const listener = start(t, ['listen', '--port', '0', '--json']);
    const [, sink = ''] = await listener.until('err', /listening on (\S+)/);
    const { node, url } = await serving(t, directory);
    assert.match(
      node.out(),
      new RegExp(
        `^xcron ${VERSION}: node n1 listens on http://127\\.0\\.0\\.1:\\d+\ndata in ${directory}/d\ndashboard at http://127\\.0\\.0\\.1:\\d+/\n`,
      ),
    );
    assert.match(node.out(), /npx --no -- xcron listen/);
    const [, line = ''] = /-d '(.*)'$/m.exec(node.out()) ?? [];
    const body = line
      .replace("'$(($(date +%s)+10))'", String(Math.floor(Date.now() / 1_000) + 1))
      .replace('http://127.0.0.1:9000/', sink);
    const response = await fetch(`${url}/v1/tasks`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body,
    });
    assert.equal(response.status, 201);
    const [received] = await listener.until('out', /\{.*\}/);
    const callback = JSON.parse(received);
    assert.deepEqual([callback.method, callback.body, callback.attempt], ['POST', '{"hello":"world"}', 1]);
    assert.ok(callback.lateness_ms >= 0);
    node.kill('SIGTERM');
    assert.equal((await node.ended).code, 0);
    assert.match(node.err(), /"signal":"SIGTERM","msg":"stopping"[\s\S]*"msg":"stopped"/);
    for (const json of node.err().trim().split('\n')) assert.equal(JSON.parse(json).node_id, 'n1');
    const again = await serving(t, directory);
    again.node.kill('SIGINT');
    again.node.kill('SIGINT');
    assert.equal((await again.node.ended).code, 0);
    listener.kill('SIGINT');
    const ended = await listener.ended;
    assert.equal(ended.code, 0);
    assert.match(ended.err, /1 callbacks · 0 repeated · latest by \d+ ms$/);
  });

  test('a port in use: exit 2, and the data directory was not even opened', async (t) => {
    const directory = temporaryDirectory(t);
    const port = await takenPort(t);
    const ran = await run(t, ['serve', '--http-port', String(port), '--data-dir', 'd'], { directory });
    assert.equal(ran.code, 2);
    assert.match(ran.err, new RegExp(`xcron: 127\\.0\\.0\\.1:${port} is in use by another process`));
    assert.equal(existsSync(join(directory, 'd')), false);
  });

  test('a certificate that can be read only once, because it comes through a pipe', async (t) => {
    const directory = temporaryDirectory(t);
    const pipe = join(directory, 'pipe');
    execFileSync('mkfifo', [pipe]);
    const { key, cert } = createSelfSigned('localhost');
    writeFileSync(join(directory, 'n.key'), key);
    const node = serve(t, directory, '--tls-cert', 'pipe', '--tls-key', 'n.key');
    await writeFile(pipe, cert);
    const [, port = ''] = await node.until('out', /listens on https:\/\/127\.0\.0\.1:(\d+)/);
    const dispatcher = new Agent({ connect: { ca: cert } });
    assert.equal((await request(`https://localhost:${port}/openapi.json`, { dispatcher })).statusCode, 200);
    await dispatcher.destroy();
    node.kill('SIGTERM');
    assert.equal((await node.ended).code, 0, node.err());
  });

  test('told to stop while its start waits for a file or a name server, it ends', async (t) => {
    const directory = temporaryDirectory(t);
    const pipe = join(directory, 'pipe');
    execFileSync('mkfifo', [pipe]);
    const reading = serve(t, directory, '--tls-cert', 'pipe', '--tls-key', 'pipe');
    // Opened once the node reads from it.
    const silent = await open(pipe, 'w');
    reading.kill('SIGTERM');
    await reading.ended;
    await silent.close();

    const preload =
      "import dns from'node:dns';dns.lookup=()=>{process.stdout.write('looks it up');setInterval(()=>{},1000)}";
    const environment = { NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(preload)}` };
    const looking = start(t, ['serve', '--http-host', 'localhost'], { directory, environment });
    await looking.until('out', /looks it up/);
    looking.kill('SIGTERM');
    assert.equal((await looking.ended).code, 0);
    assert.match(looking.err(), /told to stop during a start that takes long/);
  });

  test('an error that was not foreseen ends the process, whatever is still open: exit 70', async (t) => {
    const directory = temporaryDirectory(t);
    const preload =
      "import h from'node:http';import{isMainThread}from'node:worker_threads';" +
      "if(isMainThread)setInterval(()=>{},1000);h.createServer=()=>{throw new Error('no server')}";
    const environment = { NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(preload)}` };
    const { code, err } = await run(t, ['serve', '--http-port', '0'], { directory, environment });
    assert.equal(code, 70, err);
    assert.match(err, /"msg":"stopped"[\s\S]*no server/);
  });

  test('a directory that it cannot use: exit 74 and what to do; the commands that it names do as they say', async (t) => {
    const directory = temporaryDirectory(t);
    const store = (...args: readonly string[]) => runHere(['store', ...args, '--data-dir', join(directory, 'd')]);

    writeFileSync(join(directory, 'file'), '');
    assert.match(await refusal(join(directory, 'file'), 'n1'), /--data-dir/);

    const { node } = await serving(t, directory);
    const second = await serve(t, directory).ended;
    assert.equal(second.code, 74);
    assert.match(second.err, /is in use by another xcron process\nStop that process/);
    for (const command of ['check', 'truncate']) assert.equal((await store(command)).code, 74);
    node.kill('SIGTERM');
    await node.ended;

    const foreign = await refusal(join(directory, 'd'), 'n2');
    assert.match(foreign, /data directory of node n1, not of n2\nStart it with --node-id n1/);

    const whole = await store('check');
    assert.deepEqual([whole.code, /whole\. Node n1, start \d+\./.test(whole.out)], [0, true], whole.out);
    writeFileSync(join(directory, 'd', 'group-0', 'guard'), 'x');
    assert.match(
      await refusal(join(directory, 'd'), 'n1'),
      /xcron store check[\s\S]*xcron store truncate --accept-loss/,
    );
    const checked = await store('check');
    assert.deepEqual([checked.code, /DAMAGED/.test(checked.out)], [74, true]);
    const asked = await store('truncate');
    assert.equal(asked.code, 1);
    assert.match(asked.err, /nothing was changed: .*--accept-loss/);
    const cut = await store('truncate', '--accept-loss');
    assert.equal(cut.code, 0, cut.err);
    assert.match(cut.out, /^The log now ends at entry \d+/);
    await (await startReadyNode(join(directory, 'd'))).stop();
  });

  /** Under which address the node presents itself, and the status of its answer under each host name. */
  async function told(url: string, headers: Readonly<Record<string, string>>, ...hosts: readonly string[]) {
    const { request } = await import('undici');
    const answers = hosts.map((host) => request(`${url}/v1/cluster`, { headers: { ...headers, host } }));
    const bodies = await Promise.all(answers.map(async (answer) => (await answer).body.json()));
    const [first] = bodies as { members: { http_url: string | null }[] }[];
    return [first?.members[0]?.http_url, ...(await Promise.all(answers)).map(({ statusCode }) => statusCode)];
  }

  test('behind a proxy: a path before every path, another name in the Host header, and its URL for others', async (t) => {
    const { url, kill } = await serveHere(temporaryDirectory(t), {
      http_base_path: '/scheduler',
      http_host_names: 'xcron.example',
      http_url: 'https://n1.example/x',
    });
    t.after(() => kill('SIGTERM'));
    assert.match(url, /:\d+\/scheduler$/);
    assert.equal((await runHere(['task', 'list', '--server', url])).code, 0);
    assert.deepEqual(await told(url, {}, 'xcron.example', 'evil.example'), ['https://n1.example/x', 200, 403]);
  });

  test('open to all, it asks for the token, writes it in no line (I11), and tells others no address that leads nowhere', async (t) => {
    const directory = temporaryDirectory(t);
    const environment = { XCRON_API_TOKEN: 'sesame-open' };
    const flags = ['--http-port', '0', '--http-host', '0.0.0.0', '--log-level', 'debug'];
    const node = start(t, ['serve', ...flags], { directory, environment });
    const [, listens = ''] = await node.until('out', /listens on (http:\S+)/);
    await node.until('err', /"msg":"ready"/);
    const url = listens.replace('0.0.0.0', '127.0.0.1');
    const list = (given: Readonly<Record<string, string>>) => runHere(['task', 'list', '--server', url], given);
    assert.equal((await list({})).code, 1);
    assert.equal((await list(environment)).code, 0);
    assert.equal((await list({ XCRON_API_TOKEN: 'sesame-shut' })).code, 1);
    assert.deepEqual(await told(url, { authorization: 'Bearer sesame-open' }, 'n1.example'), [null, 200]);
    node.kill('SIGTERM');
    const { out, err } = await node.ended;
    assert.doesNotMatch(out + err, /sesame/);
    assert.match(out, /-H "authorization: Bearer \$XCRON_API_TOKEN"/);
  });
});

/** A target that never answers. */
async function hangingTarget(t: TestContext) {
  const server = createServer(() => {});
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  const called = new Promise<Socket>((resolve) => server.once('request', ({ socket }) => resolve(socket)));
  return { called, target: `http://127.0.0.1:${(server.address() as AddressInfo).port}/` };
}

/** The module from which the node has its errors: a part of the bundle, where the names of exports are others. */
function invariantFile(): string {
  // The bundler names a shared chunk after any one of its modules.
  const bundled = globSync(join(dirname(MAIN), '*.js')).find((file) =>
    readFileSync(file, 'utf8').includes('InvariantBroken = class'),
  );
  return pathToFileURL(bundled ?? join(dirname(MAIN), '..', 'invariant.ts')).href;
}

describe('a node that stops', () => {
  test('waits for callbacks no longer than it is told to', async (t) => {
    const directory = temporaryDirectory(t);
    const { called, target } = await hangingTarget(t);
    const { node, url } = await serving(t, directory, '--stop-timeout', '0s');
    const flags = ['--schedule', '@every 1s', '--url', target, '--server', url];
    assert.equal((await runHere(['task', 'create', ...flags])).code, 0);
    const socket = await called;
    const cutOff = once(socket, 'close');
    node.kill('SIGTERM');
    assert.equal((await node.ended).code, 0);
    await cutOff;
    assert.match(node.err(), /"msg":"stopped"/);
  });

  test('ends with it, whatever a thread still waits for', async (t) => {
    const directory = temporaryDirectory(t);
    // Nobody ever writes to this pipe, so a thread waits for it as long as the process lives. Looking up a name whose
    // servers are silent has the same effect.
    const pipe = join(directory, 'pipe');
    execFileSync('mkfifo', [pipe]);
    const preload = `import{open}from'node:fs';process.on('SIGUSR2',()=>open(${JSON.stringify(pipe)},'r',()=>{}))`;
    const environment = { NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(preload)}` };
    const node = start(t, ['serve', '--http-port', '0'], { directory, environment });
    await node.until('err', /"msg":"ready"/);
    node.kill('SIGUSR2');
    node.kill('SIGTERM');
    assert.equal((await node.ended).code, 0);
    assert.match(node.err(), /"msg":"stopped"/);
  });

  test('says so on /readyz while it waits for callbacks; told again, it ends at once, with 0', async (t) => {
    const directory = temporaryDirectory(t);
    const { called, target } = await hangingTarget(t);
    const { node, url } = await serving(t, directory);
    const flags = ['--schedule', '@every 1s', '--url', target, '--server', url];
    assert.equal((await runHere(['task', 'create', ...flags])).code, 0);
    await called;
    node.kill('SIGTERM');
    await node.until('err', /"state":"draining"/);
    const ready = await fetch(`${url}/readyz`);
    assert.equal(ready.status, 503);
    assert.match(await ready.text(), /waiting for callbacks/);
    assert.equal((await runHere(['task', 'create', ...flags])).code, 3);
    // Two signals within a second count as one. So the signal is repeated until the node takes it as the second one.
    const again = setInterval(() => node.kill('SIGTERM'), 200);
    const { code, err } = await node.ended;
    clearInterval(again);
    assert.equal(code, 0);
    assert.match(err, /told to stop a second time: ending immediately/);
  });

  const bugs: readonly (readonly [name: string, thrown: string, said: RegExp])[] = [
    [
      'an invariant that breaks',
      'throw new InvariantBroken("I4", "an entry twice")',
      /"invariant":"I4","error":"I4 broken: an entry twice"/,
    ],
    [
      'a failed promise that nobody looks at',
      'void Promise.reject(new Error("lost"))',
      /"invariant":"none","error":"lost"/,
    ],
  ];
  for (const [name, thrown, said] of bugs) {
    test(`${name}: exit 70, with its number in the log`, async (t) => {
      const load = `import*as all from'${invariantFile()}';const InvariantBroken=Object.values(all).find(one=>one.name==='InvariantBroken');`;
      const preload = `${load}process.on('SIGUSR2',()=>{${thrown}})`;
      const environment = { NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(preload)}` };
      const directory = temporaryDirectory(t);
      const node = start(t, ['serve', '--http-port', '0'], { directory, environment });
      await node.until('err', /"msg":"ready"/);
      node.kill('SIGUSR2');
      const { code, err } = await node.ended;
      assert.equal(code, 70, err);
      assert.match(err, said);
    });
  }
});
