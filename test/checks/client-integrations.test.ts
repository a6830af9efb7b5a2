/** Runs the manual's examples for tracing, error reporting and reloading with the real packages. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import { connect, defineJob, type JobRun } from '../../src/client/client.ts';
import { captureChildOutput, type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { reservePort } from '../harness/ports.ts';
import { until } from '../harness/wait.ts';
import { ROOT } from '../support/project-files.ts';
import { ClientProject } from './client-project.ts';

const OPEN_TELEMETRY = ['api@1.9', 'sdk-trace-node@2.12', 'instrumentation-http@0.223', 'instrumentation-undici@0.33'];
const TOOLS = ['@sentry/node@11', 'next@16', 'react@19', 'react-dom@19'];
const IMPORTS = `import { connect, defineJob } from 'xcron-client';`;

function readExample(text: string): string {
  const blocks = readFileSync(join(ROOT, 'docs/typescript-sdk.md'), 'utf8').match(/(?<=```js\n).*?(?=```)/gs);
  const example = blocks?.find((block) => block.includes(text)) ?? assert.fail(`no example has ${text}`);
  return example.replace('xcron/client', 'xcron-client');
}

describe('the integrations in the manual', () => {
  const project = new ClientProject();
  let node: NodeProcess;
  before(async () => {
    await project.install([...TOOLS, ...OPEN_TELEMETRY.map((name) => `@opentelemetry/${name}`)]);
    node = await startNodeProcess(project.dataDirectory);
  });
  after(async () => {
    await node?.kill('SIGKILL');
    project.remove();
  });

  for (const useFetch of [false, true]) {
    test(`each job joins the trace that enqueued it, and polls have no spans (useFetch: ${useFetch})`, async () => {
      project.write({
        'tracing.mjs': `${IMPORTS}
          import { createRequire } from 'node:module';
          import { HttpInstrumentation } from '@opentelemetry/instrumentation-http';
          import { UndiciInstrumentation } from '@opentelemetry/instrumentation-undici';
          import { NodeTracerProvider } from '@opentelemetry/sdk-trace-node';
          ${readExample('@opentelemetry/api')}
          const traces = {};
          const onStart = (span) => (traces[span.spanContext().traceId] ??= []).push(span.name);
          new NodeTracerProvider({ spanProcessors: [{ onStart, onEnd() {} }] }).register();
          new HttpInstrumentation();
          new UndiciInstrumentation();
          createRequire(import.meta.url)('node:http');
          const inSpan = (name, run) => trace.getTracer('test').startActiveSpan(name, run);
          const mail = defineJob('mail', { run: ({ data, progress }) => inSpan('query ' + data, () => progress(100)) });
          const app = connect({ url: '${node.url}' }).app('tracing', { mail }, { middleware });
          const worker = await inSpan('startup', () => app.work({ useFetch: ${useFetch} }));
          const request = (id) => inSpan('request ' + id, async () => (await app.mail.enqueue(id)).result());
          await Promise.all([1, 2, 3].map(request));
          await worker.stop();
          console.log(JSON.stringify(Object.values(traces)));`,
      });
      const requests = [1, 2, 3].map((id) => [`request ${id}`, 'POST', 'mail', `query ${id}`]);
      assert.deepEqual(JSON.parse(await project.run('node', 'tracing.mjs')), [['startup'], ...requests]);
    });

    test(`Sentry names only a job's own user, and polls leave no breadcrumbs (useFetch: ${useFetch})`, async () => {
      project.write({
        'instrument.mjs': readExample('@sentry/node'),
        'sentry.mjs': `${IMPORTS}
          import { once } from 'node:events';
          import { createServer } from 'node:http';
          import * as Sentry from '@sentry/node';
          const sink = createServer((request, response) => response.end()).listen(0, '127.0.0.1');
          await once(sink, 'listening');
          process.env.SENTRY_DSN = 'http://key@127.0.0.1:' + sink.address().port + '/1';
          const { middleware } = await import('./instrument.mjs');
          const [users, paths] = [{}, new Set()];
          Sentry.getClient().on('beforeSendEvent', ({ exception, user }) => {
            users[exception.values[0].value] = user?.id ?? null;
          });
          Sentry.getClient().on('beforeAddBreadcrumb', ({ data }) => data?.url && paths.add(new URL(data.url).pathname));
          const mail = defineJob('mail', {
            retry: { attempts: 1 },
            run({ data, progress }) {
              if (data === 'first') Sentry.setUser({ id: 'ada' });
              progress(100);
              throw new Error(data);
            },
          });
          const app = connect({ url: '${node.url}' }).app('sentry', { mail }, { middleware });
          const worker = await app.work({ useFetch: ${useFetch}, onError() {} });
          for (const data of ['first', 'second']) await (await app.mail.enqueue(data)).result().catch(() => {});
          await worker.stop();
          await Sentry.close();
          sink.close();
          console.log(JSON.stringify({ users, paths: [...paths] }));`,
      });
      const outcome = JSON.parse(await project.run('node', 'sentry.mjs'));
      assert.deepEqual(outcome, { users: { first: 'ada', second: null }, paths: ['/v1/jobs'] });
    });
  }

  /** The job hangs in the version that its payload names. Its lease outlasts the test, so only a stop can return it. */
  const defineApp = (name: string, version: number): string => `${IMPORTS}
    import { setTimeout } from 'node:timers/promises';
    const report = defineJob('report', {
      timeout: '5m',
      async run({ data, signal }) {
        console.log('started in version ${version}');
        if (data === ${version}) await setTimeout(3_600_000, null, { signal });
        return ${version};
      },
    });
    const app = connect({ url: '${node.url}' }).app('${name}', { report });`;

  async function runJob(name: string, hangsIn: number): Promise<unknown> {
    const report = defineJob('report', { timeout: '5m', run: ({ data }: JobRun<number>) => data });
    const job = await connect({ url: node.url }).app(name, { report }).report.enqueue(hangsIn);
    return job.result({ timeoutMs: 60_000 });
  }

  function start(t: TestContext, command: string, ...args: string[]) {
    const child = captureChildOutput(spawn(command, args, { cwd: project.directory, env: project.environment }));
    t.after(async () => {
      child.process.kill('SIGTERM');
      await child.ended;
    });
    return { ...child, printed: (text: string) => until(() => child.output().includes(text), child.output) };
  }

  for (const signal of ['SIGTERM', 'SIGUSR2'] as const)
    test(`a job resumes after a restart with ${signal}`, async (t) => {
      const name = signal.toLowerCase();
      for (const version of [1, 2])
        project.write({ [`v${version}.mjs`]: defineApp(name, version) + readExample(signal) });
      const first = start(t, 'node', 'v1.mjs');
      const interrupted = runJob(name, 1);
      await first.printed('started in version 1');
      first.process.kill(signal);
      await first.ended;
      start(t, 'node', 'v2.mjs');
      assert.equal(await interrupted, 2);
    });

  test('after three edits under next dev, jobs run only the last version', async (t) => {
    const port = await reservePort();
    const edit = (version: number): void =>
      project.write({
        'jobs.js': `${defineApp('next', version)}${readExample('globalThis')}export const version = ${version};`,
      });
    edit(1);
    project.write({
      'app/route.js': `import { version } from '../jobs.js'; export const GET = () => Response.json(version);`,
      // The development server would ask the registry for its latest version.
      'offline.cjs': `const { fetch } = globalThis;
        globalThis.fetch = async (input, init) =>
          new URL(input.url ?? input).hostname === '127.0.0.1' ? fetch(input, init) : Response.error();`,
    });
    const args = ['node_modules/.bin/next', 'dev', '--hostname', '127.0.0.1', '--port', `${port}`];
    const server = start(t, 'env', 'NODE_OPTIONS=--require=./offline.cjs', 'node', ...args);
    const served = (version: number) =>
      until(async () => (await (await fetch(`http://127.0.0.1:${port}`)).text()) === `${version}`, server.output);
    await server.printed('Ready');
    await served(1);
    const interrupted = runJob('next', 1);
    await server.printed('started in version 1');
    for (const version of [2, 3, 4]) {
      edit(version);
      await served(version);
      assert.equal(await interrupted, 2);
    }
    assert.deepEqual(await Promise.all(Array.from({ length: 12 }, () => runJob('next', 0))), Array(12).fill(4));
  });
});
