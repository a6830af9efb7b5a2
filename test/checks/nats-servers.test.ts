import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { startNatsServer } from '../../ops/tools/nats-server.ts';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { createTask, readJson, tryCreateTask, YEARLY_TASK } from '../harness/client.ts';
import { type NatsCluster, openNatsCluster } from '../harness/nats-cluster.ts';
import type { NodeProcess } from '../harness/node-process.ts';
import { reservePort } from '../harness/ports.ts';
import { until } from '../harness/wait.ts';

/**
 * Tests the cluster with misconfigured or failing NATS servers: a low payload limit, a missing permission, or a hang.
 */
const NODES = ['n1', 'n2', 'n3'];

let directory: string;
before(() => {
  directory = mkdtempSync(join(tmpdir(), 'xcron-nats-servers-'));
});
after(() => removeOwn(directory));

function writeConfig(text: string): readonly string[] {
  const file = join(directory, 'nats.conf');
  writeFileSync(file, text);
  return ['-c', file];
}

interface Readiness {
  readonly ready: boolean;
  readonly reason: string | null;
  readonly warnings?: readonly string[];
}
const readReadiness = async ({ url }: NodeProcess): Promise<Readiness> =>
  (await readJson<Readiness>(`${url}/readyz`)).value;

/** Waits until the readiness of every node matches. */
async function waitForReadiness(
  nodes: Iterable<NodeProcess>,
  matches: (readiness: Readiness) => boolean,
): Promise<void> {
  let readiness: readonly Readiness[] = [];
  await until(
    async () => {
      readiness = await Promise.all([...nodes].map(readReadiness));
      return readiness.every(matches);
    },
    () => JSON.stringify(readiness),
  );
}

test('a NATS payload limit of 64 KiB works; 8 KiB causes a warning and prevents bootstrapping a cluster', async (t) => {
  let server = await startNatsServer({ flags: writeConfig('max_payload: 64KB') });
  t.after(() => server.kill('SIGKILL'));
  const flags = ['--nats-url', server.url];
  const cluster = await openNatsCluster(NODES, {}, flags);
  const assertCreatesLargeAndSmall = async (): Promise<void> => {
    const body = { text: 'x'.repeat(100_000) };
    for (const node of cluster.nodes.values()) {
      const large = await createTask(node.url, { ...YEARLY_TASK, callback: { ...YEARLY_TASK.callback, body } });
      await createTask(node.url, YEARLY_TASK);
      for (const { url } of cluster.nodes.values()) {
        assert.equal((await readJson(`${url}/v1/tasks/${large.taskId}`)).status, 200);
      }
    }
  };
  try {
    await assertCreatesLargeAndSmall();
    await waitForReadiness(cluster.nodes.values(), ({ ready, warnings }) => ready && warnings === undefined);

    await server.kill('SIGTERM');
    server = await startNatsServer({ port: server.port, flags: writeConfig('max_payload: 8KB') });
    const PAYLOAD_WARNING = /messages of at most 8192 bytes, but xcron needs 16384/;
    await waitForReadiness(
      cluster.nodes.values(),
      ({ ready, warnings }) => ready && PAYLOAD_WARNING.test(warnings?.join() ?? ''),
    );
    await assertCreatesLargeAndSmall();

    const others = ['n4', 'n5'];
    const bootstrapFlags = ['--cluster', 'other', '--peers', others.join(','), ...flags];
    const empty = await Promise.all(others.map((nodeId) => cluster.startUntilListening(nodeId, bootstrapFlags)));
    await waitForReadiness(
      empty,
      ({ ready, reason }) =>
        !ready && /^cluster other cannot be bootstrapped: /.test(reason ?? '') && PAYLOAD_WARNING.test(reason ?? ''),
    );
  } finally {
    await cluster.close();
  }
});

/** Configures one NATS user per node, each with its own denied permissions. */
const writePermissions = (denied: (user: string) => string): readonly string[] => {
  const users = NODES.map((user) => `{ user: ${user}, password: p, permissions: { ${denied(user)} } }`);
  return writeConfig(`authorization { users: [\n${users.join('\n')}\n] }`);
};

const startAll = (cluster: NatsCluster, natsUrl: string): Promise<readonly NodeProcess[]> => {
  const flagsOf = (user: string) => ['--nats-url', natsUrl, '--nats-user', user, '--peers', NODES.join(',')];
  return Promise.all(NODES.map((nodeId) => cluster.startUntilListening(nodeId, flagsOf(nodeId))));
};

test('nodes without NATS subscribe permission report it, and bootstrap their cluster once it is granted', async (t) => {
  const permissions = (maySubscribe: boolean) =>
    writePermissions(() => `subscribe: { deny: "${maySubscribe ? 'none' : 'xcron.demo.raft.>'}" }`);
  const server = await startNatsServer({ flags: permissions(false) });
  t.after(() => server.kill('SIGKILL'));
  const cluster = await openNatsCluster([], { XCRON_NATS_PASSWORD: 'p' });
  try {
    const nodes = await startAll(cluster, server.url);
    await waitForReadiness(
      nodes,
      ({ ready, reason }) => !ready && /does not let this node subscribe to xcron\.demo\.raft\./.test(reason ?? ''),
    );
    permissions(true);
    process.kill(server.pid, 'SIGHUP');
    await waitForReadiness(nodes, ({ ready, warnings }) => ready && warnings === undefined);
  } finally {
    await cluster.close();
  }
});

test('a node without NATS publish permission is not ready and refuses writes until it is granted', async (t) => {
  const permissions = (mute: string | null) =>
    writePermissions((user) => `publish: { deny: "${user === mute ? '>' : 'none'}" }`);
  const server = await startNatsServer({ flags: permissions(null) });
  t.after(() => server.kill('SIGKILL'));
  const cluster = await openNatsCluster([], { XCRON_NATS_PASSWORD: 'p' });
  try {
    const nodes = await startAll(cluster, server.url);
    await waitForReadiness(nodes, ({ ready }) => ready);
    const leader = await cluster.leader();
    for (const nodeId of [leader, NODES.find((one) => one !== leader) ?? '']) {
      const mute = cluster.node(nodeId);
      permissions(nodeId);
      process.kill(server.pid, 'SIGHUP');
      const EXPECTED_REASON =
        /^no leader has responded to this node for \d+ s, although it receives messages from n\d: .* does not let this node publish/;
      await waitForReadiness([mute], ({ ready, reason }) => !ready && EXPECTED_REASON.test(reason ?? ''));
      assert.equal((await tryCreateTask(mute.url, YEARLY_TASK)).status, 503);
      const others = nodes.filter((node) => node !== mute);
      await waitForReadiness(others, ({ ready }) => ready);
      permissions(null);
      process.kill(server.pid, 'SIGHUP');
      await waitForReadiness([mute], ({ ready }) => ready);
      await createTask(mute.url, YEARLY_TASK);
    }
  } finally {
    await cluster.close();
  }
});

/** Creates tasks sequentially, round robin across the nodes. `stop` returns the longest latency. */
function startWriteLoad(cluster: NatsCluster): { readonly written: () => number; stop(): Promise<number> } {
  let written = 0;
  let longestMs = 0;
  let isRunning = true;
  const done = (async () => {
    for (let turn = 0; isRunning; turn += 1) {
      const startedAtMs = performance.now();
      const nodes = [...cluster.nodes.values()];
      // 503 means that nothing was written, so the request can be retried.
      for (
        let attempt = turn;
        (await tryCreateTask(nodes[attempt % nodes.length]?.url ?? '', YEARLY_TASK)).status !== 201;
        attempt += 1
      );
      longestMs = Math.max(longestMs, performance.now() - startedAtMs);
      written += 1;
    }
  })();
  return {
    written: () => written,
    async stop() {
      isRunning = false;
      await done;
      return longestMs;
    },
  };
}

test('when one of two NATS servers hangs under load, its nodes fail over to the other and writes continue', async (t) => {
  const a = await reservePort();
  const b = await reservePort();
  const startRoutedServer = (own: number, other: number) =>
    startNatsServer({
      flags: ['--cluster_name', 'x', '--cluster', `nats://127.0.0.1:${own}`, '--routes', `nats://127.0.0.1:${other}`],
    });
  const servers = await Promise.all([startRoutedServer(a, b), startRoutedServer(b, a)]);
  t.after(() => Promise.all(servers.map((server) => server.kill('SIGKILL'))));
  const urls = servers.map(({ port }) => `nats://localhost:${port}`);
  const cluster = await openNatsCluster(NODES, {}, ['--nats-url', urls.join(',')]);
  try {
    for (const [hung, remaining] of [servers, servers.toReversed()]) {
      assert.ok(hung !== undefined && remaining !== undefined);
      const load = startWriteLoad(cluster);
      process.kill(hung.pid, 'SIGSTOP');
      const before = load.written();
      await waitForReadiness(cluster.nodes.values(), ({ ready, warnings }) => ready && warnings === undefined);
      await until(
        () => load.written() > before + 20,
        () => 'writes have stopped',
      );
      t.diagnostic(`the longest write took ${Math.round(await load.stop())} ms`);
      process.kill(hung.pid, 'SIGCONT');
    }
  } finally {
    await cluster.close();
  }
});
