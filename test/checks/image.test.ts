import assert from 'node:assert/strict';
import { chmodSync, globSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { connect } from '../../src/client/client.ts';
import { captureChildOutput } from '../harness/node-process.ts';
import { reservePort } from '../harness/ports.ts';
import { openSink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { createSelfSigned } from '../node/delivery/http/self-signed.ts';
import { assertNothingMounted, createBuildah, imageBuildSkipReason } from './containers/buildah.ts';

/** Builds and runs the image of ops/Dockerfile without a Docker engine. */
const TOKEN = 'f'.repeat(32);
const BASE = 'docker.io/library/node:26-slim';

describe('the container image', { skip: imageBuildSkipReason() }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-image-'));
  const { buildah, makeBase, start } = createBuildah(folder);
  let container: string;
  /** The image's commands for starting a node and for its health check. */
  let command: readonly string[];
  let healthCheck: readonly string[];

  before(() => {
    // The container's user must be able to read the certificate.
    chmodSync(folder, 0o755);
    mkdirSync(join(folder, 'given'));
    const { cert, key } = createSelfSigned('localhost');
    writeFileSync(join(folder, 'given', 'cert.pem'), cert);
    writeFileSync(join(folder, 'given', 'key.pem'), key);
    makeBase(BASE);
    const buildFlags = ['--isolation', 'chroot', '--pull=never', '--format', 'docker', '--quiet'];
    buildah('bud', ...buildFlags, '--file', 'ops/Dockerfile', '--tag', 'xcron', '.');
    container = buildah('from', '--pull-never', 'localhost/xcron');
    const { config } = JSON.parse(buildah('inspect', container)).Docker;
    command = [...config.Entrypoint, ...config.Cmd];
    healthCheck = config.Healthcheck.Test.slice(1);
  });
  after(() => {
    assertNothingMounted(folder);
    removeOwn(folder);
  });

  for (const [scheme, variables] of [
    ['http', {}],
    ['https', { XCRON_TLS_CERT: '/given/cert.pem', XCRON_TLS_KEY: '/given/key.pem' }],
  ] as const) {
    test(`the image starts, passes its health check, and shuts down gracefully with ${scheme}`, async (t) => {
      const environment = {
        ...variables,
        XCRON_API_TOKEN: TOKEN,
        // A check must listen only on loopback.
        XCRON_HTTP_HOST: '127.0.0.1',
        XCRON_HTTP_PORT: String(await reservePort()),
      };
      const node = captureChildOutput(start(container, environment, command));
      t.after(() => node.process.kill('SIGKILL'));
      const isHealthy = async () => (await captureChildOutput(start(container, environment, healthCheck)).ended) === 0;
      await until(async () => node.process.exitCode !== null || (await isHealthy()), node.output);
      assert.equal(node.process.exitCode, null, node.output());
      if (scheme === 'http') {
        const sink = await openSink();
        t.after(() => sink.close());
        const xcron = connect({ url: `http://127.0.0.1:${environment.XCRON_HTTP_PORT}`, token: TOKEN });
        const { id } = await xcron.create({ schedule: new Date(), callback: { url: `${sink.url}/` } });
        await until(() => sink.taskIds.has(id), node.output);
      }
      // buildah does not forward SIGTERM.
      process.kill(findLeafProcess(node.process.pid ?? assert.fail()), 'SIGTERM');
      assert.equal(await node.ended, 0, node.output());
      assert.equal(await isHealthy(), false, 'the health check fails after the shutdown');
    });
  }
});

function findLeafProcess(pid: number): number {
  // Each thread has its own list of children.
  const [child] = globSync(`/proc/${pid}/task/*/children`).flatMap(
    (list) => readFileSync(list, 'utf8').match(/\d+/g) ?? [],
  );
  return child === undefined ? pid : findLeafProcess(Number(child));
}
