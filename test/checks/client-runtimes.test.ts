/** Runs the client package on other runtimes and tools, against a real node. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { after, before, describe, test } from 'node:test';
import { connect, defineJob } from '../../src/client/client.ts';
import { captureChildOutput, type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { reservePort } from '../harness/ports.ts';
import { until } from '../harness/wait.ts';
import { ClientProject } from './client-project.ts';

const TOOLS = ['jest@30', 'esbuild@0.28', 'next@16', 'react@19', 'react-dom@19', 'bun@1', 'deno@2'];
const SECRET = Buffer.alloc(32, 5).toString('base64');
const IMPORTS = `import { connect, defineJob, NonRetryableError, receive } from 'xcron-client';`;
const REQUIRES = `const { connect, defineJob, NonRetryableError, receive } = require('xcron-client');`;

/** Uses `receive`, batched creation, cancellation, a job result and a non-retryable error. */
const exercise = (url: string, name: string): string => `
  async function exercise() {
    const [url, name] = ${JSON.stringify([url, name])};
    const client = connect({ url });
    const [received, started, aborted] = [0, 1, 2].map(() => Promise.withResolvers());
    const receiver = receive({ url, name, concurrency: 2 }, async (run) => {
      if (run.path === '/greet') return received.resolve(run.json.who);
      run.signal.addEventListener('abort', () => aborted.resolve(run.signal.aborted));
      started.resolve();
      await aborted.promise;
    });
    const create = (path) =>
      client.create({ schedule: 'now', callback: { url: 'xcron://' + name + path, body: { who: 'Zoë' } } });
    const [, slow] = await Promise.all([create('/greet'), create('/slow')]);
    await started.promise;
    await client.cancel(slow.id);
    const outcome = { received: await received.promise, aborted: await aborted.promise };
    await receiver.stop();

    const double = defineJob('double', {
      run({ data }) {
        if (data < 0) throw new NonRetryableError('negative');
        return 2 * data;
      },
    });
    const app = client.app(name + '-jobs', { double });
    const worker = await app.work({ onError() {} });
    outcome.result = await (await app.double.enqueue(21)).result();
    outcome.failed = await (await app.double.enqueue(-1)).result().catch((error) => /negative/.test(error.message));
    await worker.stop();
    return outcome;
  }`;
const EXPECTED = { received: 'Zoë', aborted: true, result: 42, failed: true };

describe('the client package on other runtimes', () => {
  const project = new ClientProject();
  let node: NodeProcess;
  before(async () => {
    await project.install(TOOLS);
    node = await startNodeProcess(project.dataDirectory, { environment: { XCRON_SECRET_HOOK: SECRET } });
  });
  after(async () => {
    await node?.kill('SIGKILL');
    project.remove();
  });

  const writeProgram = (name: string): string => {
    const print = 'exercise().then((outcome) => console.log(JSON.stringify(outcome)));';
    project.write({ [`${name}.mjs`]: `${IMPORTS}\n${exercise(node.url, name)}\n${print}` });
    return `${name}.mjs`;
  };

  test('Bun runs a worker and jobs', async () => {
    assert.deepEqual(JSON.parse(await project.run('bun', writeProgram('bun'))), EXPECTED);
  });

  test('Deno runs a worker and jobs, with network permission only', async () => {
    assert.deepEqual(JSON.parse(await project.run('deno', 'run', '--allow-net', writeProgram('deno'))), EXPECTED);
  });

  for (const [format, bundle] of Object.entries({ esm: 'bundle.mjs', cjs: 'bundle.cjs' }))
    test(`an esbuild bundle in the format ${format} runs a worker and jobs`, async () => {
      const flags = ['--bundle', '--minify', '--platform=node', `--format=${format}`, `--outfile=${bundle}`];
      await project.run('esbuild', writeProgram(`esbuild-${format}`), ...flags);
      assert.deepEqual(JSON.parse(await project.run('node', bundle)), EXPECTED);
    });

  test('jest runs a worker and jobs, without configuration', async () => {
    const body = `test('jobs', async () => expect(await exercise()).toEqual(${JSON.stringify(EXPECTED)}), 60_000);`;
    project.write({ 'client.test.js': `${REQUIRES}\n${exercise(node.url, 'jest')}\n${body}` });
    assert.equal(JSON.parse(await project.run('jest', '--json')).numPassedTests, 1);
  });

  test('Next.js routes on Node and Edge use the client, verify callbacks and handle jobs', async (t) => {
    const origin = `http://127.0.0.1:${await reservePort()}`;
    const verifiers = { nodejs: 'verifyCallback', edge: 'verifyCallbackAsync' };
    for (const [runtime, verify] of Object.entries(verifiers))
      project.write({
        [`app/${runtime}/route.js`]: `${IMPORTS}
          import { ${verify} } from 'xcron-client/webhook';
          export const runtime = '${runtime}';
          ${exercise(node.url, runtime)}
          export const PUT = async () => Response.json(await exercise());
          export async function POST(request) {
            const body = await request.clone().text();
            const { attempt } = await ${verify}({ headers: request.headers, body, secret: '${SECRET}' });
            const echo = defineJob('echo', { run: ({ data }) => ({ data, attempt }) });
            const endpoint = { url: request.url, signature: 'hook' };
            const app = connect({ url: '${node.url}' }).app('web', { echo }, { endpoint });
            return app.handler({ secret: '${SECRET}' })(request);
          }`,
      });
    const build = captureChildOutput(spawn('next', ['build'], { cwd: project.directory, env: project.environment }));
    assert.equal(await build.ended, 0, build.output());
    assert.doesNotMatch(build.output(), /not supported in the Edge Runtime/);
    const args = ['start', '--hostname', '127.0.0.1', '--port', new URL(origin).port];
    const server = captureChildOutput(spawn('next', args, { cwd: project.directory, env: project.environment }));
    t.after(async () => {
      server.process.kill('SIGKILL');
      await server.ended;
    });
    await until(() => server.output().includes('Ready'), server.output);
    const client = connect({ url: node.url });
    for (const runtime of Object.keys(verifiers)) {
      const url = `${origin}/${runtime}`;
      const response = await fetch(url, { method: 'PUT', signal: AbortSignal.timeout(60_000) });
      assert.equal(response.status, 200, server.output());
      assert.deepEqual(await response.json(), EXPECTED);
      const echo = defineJob('echo', { run: (): unknown => assert.fail('the route runs this job') });
      const app = client.app('web', { echo }, { endpoint: { url, signature: 'hook' } });
      const job = await app.echo.enqueue(runtime);
      assert.deepEqual(await job.result({ timeoutMs: 30_000 }), { data: runtime, attempt: 1 });
      assert.equal((await fetch(url, { method: 'POST', body: '{}' })).ok, false);
    }
  });
});
