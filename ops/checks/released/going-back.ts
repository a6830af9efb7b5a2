import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { crc32 } from 'node:zlib';
import { YEARLY } from '../../../test/whole/client.ts';
import { type Call, call } from '../../faults/call.ts';
import { isReady } from '../../faults/cluster.ts';
import type { NodeProcess } from '../../faults/node-process.ts';
import { runXcron } from '../../faults/run-xcron.ts';
import { type Alone, startedAlone } from '../../faults/scenarios/alone.ts';
import { until } from '../../faults/waiting.ts';

const START_MS_MAX = 120_000;

/** A `set-target` request that no released version supports. It covers no task, and nothing listens on the port. */
export const HEALTH_CHECK = { url: 'http://127.0.0.1:9/billing', health_check: 'http://127.0.0.1:9/healthz' };

/**
 * The present version makes what released versions do not know, and ends by the signal. Each released version is then
 * started on the directory by mistake, and has to refuse and to leave it as it is.
 */
export async function startByMistake(
  t: TestContext,
  directory: string,
  signal: 'SIGKILL' | 'SIGTERM',
  released: readonly string[],
): Promise<void> {
  const { node, start } = await started(t, directory);
  const present = node.program;
  await fill(node);
  const before = await contentOf(node);
  await node.end(signal);
  const files = filesIn(node.dataDirectory);
  for (const program of released) {
    await refusesToStart(node, program);
    assert.deepEqual(filesIn(node.dataDirectory), files);
  }
  node.program = present;
  await start();
  assert.deepEqual(await contentOf(node), before);
}

/** The same for a backup, which released versions must not restore. */
export async function restoreByMistake(t: TestContext, directory: string, released: readonly string[]): Promise<void> {
  const { node } = await started(t, directory);
  await fill(node);
  const before = await contentOf(node);
  await node.end('SIGTERM');
  const backup = join(directory, 'xcron.backup');
  const { code, said } = await runXcron(['store', 'backup', backup, '--data-dir', node.dataDirectory]);
  assert.equal(code, 0, said);
  const elsewhere = join(directory, 'elsewhere');
  mkdirSync(elsewhere);
  const restore = ['store', 'restore', backup, '--data-dir', join(elsewhere, 'n1')];
  for (const program of released) refuses(await runXcron(restore, {}, program));
  // This needs an empty directory, so the others have left nothing behind.
  const restored = await runXcron(restore);
  assert.equal(restored.code, 0, restored.said);
  assert.deepEqual(await contentOf((await started(t, elsewhere)).node), before);
}

async function started(t: TestContext, directory: string): Promise<Alone> {
  const alone = await startedAlone({ directory }, 'n1', { said: () => {} });
  t.after(() => alone.node.end('SIGKILL'));
  return alone;
}

/** Starts a stopped node with the program of a released version, which must refuse its directory. */
export async function refusesToStart(node: NodeProcess, program: string): Promise<void> {
  node.program = program;
  node.start();
  await until(
    async () => !node.isRunning || (await isReady({ node })),
    () => `${node.nodeId} neither refuses nor gets ready`,
    START_MS_MAX,
  );
  const { how, words } = await node.end('SIGKILL');
  refuses({ code: how, said: words });
}

function refuses({ code, said }: { readonly code: number | string | null; readonly said: string }): void {
  assert.equal(code, 74, said);
  assert.match(said, /this xcron knows (up to )?\d+\b/);
  assert.match(said, /newer xcron/);
}

async function fill(node: NodeProcess): Promise<void> {
  await ask(node, { method: 'POST', path: '/v1/cluster/set-limit', body: { name: 'mail', rate: '2/m' } });
  await ask(node, { method: 'POST', path: '/v1/tokens', body: { name: 'ci', role: 'editor' } });
  await ask(node, { method: 'PUT', path: '/v1/targets', body: HEALTH_CHECK });
  await ask(node, { method: 'POST', path: '/v1/tasks', body: YEARLY });
  const limited = { ...YEARLY, limit: 'mail', max_runs: 3, ends_at: '2999-01-01T00:00:00Z' };
  await ask(node, { method: 'POST', path: '/v1/tasks', body: limited });
}

/** Everything that people made, as the node shows it. */
async function contentOf(node: NodeProcess) {
  const read = (path: string) => ask(node, { method: 'GET', path });
  const { items: tasks } = await read('/v1/tasks');
  const { items: tokens } = await read('/v1/tokens');
  const { limits } = await read('/v1/cluster');
  const { health_checks: healthChecks } = await read('/v1/targets');
  assert.deepEqual(healthChecks, [{ prefix: HEALTH_CHECK.url, url: HEALTH_CHECK.health_check }]);
  return { tasks, tokens, limits, healthChecks };
}

async function ask({ url }: NodeProcess, { path, ...what }: Omit<Call, 'url'> & { readonly path: string }) {
  const answer = await call({ ...what, url: url + path });
  assert.ok(answer.kind === 'answered' && answer.status < 300, `${path}: ${JSON.stringify(answer)}`);
  return answer.value;
}

/** Without the lock, which every start takes. */
const filesIn = (directory: string): ReadonlyMap<string, number> =>
  new Map(
    readdirSync(directory, { recursive: true, withFileTypes: true })
      .filter((found) => found.isFile() && !found.name.startsWith('lock.db'))
      .map(({ parentPath, name }) => join(parentPath, name))
      .map((path) => [path, crc32(readFileSync(path))]),
  );
