import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import { startNatsServer } from '../../ops/tools/nats-server.ts';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { connect } from '../../src/client/client.ts';
import { captureChildOutput } from '../harness/node-process.ts';
import { reservePort } from '../harness/ports.ts';
import { openSink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { emulateDockerBuild, type Image } from './containers/image.ts';
import { type Passwords, type Services, servicesOfCompose, servicesOfKubernetes } from './containers/services.ts';

/**
 * Tests the image, ops/compose and ops/kubernetes. The image's steps run in a directory, and its containers run as
 * processes on loopback. docker.test.ts uses a real engine.
 */
/** A generous timeout: on an idle machine, startup takes seconds. */
const READY_MS_MAX = 300_000;
const random = (): string => randomBytes(32).toString('hex');
/** A password that could be mistaken for a number. */
const PASSWORDS: Passwords = { apiToken: random(), clusterSecret: random(), natsPassword: `12e34f${random()}` };

describe('the container deployments, run as processes', () => {
  let folder: string;
  let image: Image;
  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'xcron-containers-'));
    image = emulateDockerBuild(folder);
  });
  after(() => removeOwn(folder));

  for (const [name, services] of [
    ['compose', servicesOfCompose(PASSWORDS)],
    ['kubernetes', servicesOfKubernetes(PASSWORDS)],
  ] as const) {
    test(`the nodes of ops/${name} bootstrap a cluster and call a target`, async (t) => {
      const urls = await startContainerProcesses(t, image, services, join(folder, name));
      const sink = await openSink();
      t.after(() => sink.close());
      const [first = '', , last = ''] = urls;
      const token = PASSWORDS.apiToken;
      const { id } = await connect({ url: first, token }).create({
        schedule: new Date(),
        callback: { url: `${sink.url}/` },
      });
      await until(
        () => sink.taskIds.has(id),
        () => 'no callback arrived',
      );
      assert.equal((await connect({ url: last, token }).get(id))?.id, id);
      const cluster = await fetch(`${last}/v1/cluster`, { headers: { authorization: `Bearer ${token}` } });
      const { members } = (await cluster.json()) as { members: readonly { kind: string }[] };
      assert.deepEqual(
        members.map(({ kind }) => kind),
        ['voter', 'voter', 'voter'],
      );
    });
  }
});

/** Starts a process for each container, and returns the URLs of the nodes once they are ready. */
async function startContainerProcesses(
  t: TestContext,
  image: Image,
  { all, natsConf }: Services,
  folder: string,
): Promise<string[]> {
  mkdirSync(folder);
  const ports = new Map<string, number>();
  for (const { host, isNode } of all)
    for (const port of isNode ? [8000] : [4222, 6222]) ports.set(`${host}:${port}`, await reservePort());
  const portOf = (host: string, port: number): number => ports.get(`${host}:${port}`) ?? assert.fail(`${host}:${port}`);
  const toLoopback = (text: string): string =>
    [...ports].reduce((changed, [at, port]) => changed.replaceAll(at, `127.0.0.1:${port}`), text);
  const environmentOf = (environment: Readonly<Record<string, string>>) =>
    Object.fromEntries(Object.entries(environment).map(([name, value]) => [name, toLoopback(value)]));

  const urls: string[] = [];
  await Promise.all(
    all.map(async ({ host, isNode, environment: declared }) => {
      const environment = environmentOf(declared);
      if (!isNode) {
        const conf = join(folder, `${host}.conf`);
        const own = natsConf
          .replace('port: 6222', `listen: "127.0.0.1:${portOf(host, 6222)}"`)
          .replace('127.0.0.1:8222', `127.0.0.1:${await reservePort()}`);
        writeFileSync(conf, own);
        const server = await startNatsServer({ port: portOf(host, 4222), flags: ['-c', conf], environment });
        t.after(() => server.kill('SIGKILL'));
        return;
      }
      const port = portOf(host, 8000);
      const url = `http://127.0.0.1:${port}`;
      urls.push(url);
      const [program = '', ...args] = image.command;
      const child = spawn(program, args, {
        cwd: folder,
        stdio: ['ignore', 'pipe', 'pipe'],
        env: {
          PATH: process.env.PATH,
          ...image.environment,
          ...environment,
          // A check must not open ports to others or write outside its folder.
          XCRON_HTTP_HOST: '127.0.0.1',
          XCRON_HTTP_PORT: String(port),
          XCRON_DATA_DIR: join(folder, host),
          XCRON_SECRETS_DIR: folder,
        },
      });
      const { output, ended } = captureChildOutput(child);
      t.after(async () => {
        child.kill('SIGKILL');
        await ended;
      });
      const isReady = async (): Promise<boolean> => (await fetch(`${url}/readyz`).catch(() => null))?.ok === true;
      await until(async () => child.exitCode !== null || (await isReady()), output, READY_MS_MAX);
      assert.equal(child.exitCode, null, output());
    }),
  );
  return urls;
}
