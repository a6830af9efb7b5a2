import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { commandLine } from '../../../src/cli/launch/build.mjs';
import type * as currentClient from '../../../src/client/client.ts';
import { createTask, sendJson, YEARLY_TASK } from '../../harness/client.ts';
import { serveInProcess } from '../../harness/in-process-node.ts';
import { runXcron } from '../../harness/run-xcron.ts';

const TASKS = [
  { key: 'source', schedule: YEARLY_TASK.schedule, timezone: 'Europe/Berlin', after: undefined },
  { key: 'load', schedule: '@after', after: ['source'] },
  { key: 'archive', schedule: YEARLY_TASK.schedule, after: ['load', 'source'] },
] as const;

/** A released command line and client, which do not know `after`, preserve it on current nodes. */
export async function checkClientsWithDependentTasks(
  t: TestContext,
  directory: string,
  checkout: string,
): Promise<void> {
  const { connect }: typeof currentClient = await import(pathToFileURL(join(checkout, 'src/client/client.ts')).href);
  async function startNode(name: string) {
    const { url, kill } = await serveInProcess(join(directory, name), {});
    t.after(() => kill('SIGTERM'));
    async function xcron(...args: readonly string[]): Promise<string> {
      const { code, output } = await runXcron([...args, '--server', url], {}, commandLine(checkout));
      assert.equal(code, 0, output);
      return output;
    }
    return { url, xcron, client: connect({ url }) };
  }
  async function assertLinks(client: currentClient.Xcron): Promise<void> {
    for (const { key, schedule, after = null } of TASKS)
      assert.partialDeepStrictEqual(await client.get({ key }), { schedule, after });
  }

  const source = await startNode('source');
  // An export is in the order of creation, so it will list each task before its upstream tasks.
  for (const { key } of TASKS.toReversed()) await createTask(source.url, { ...YEARLY_TASK, key });
  for (const { key, ...fields } of TASKS) await sendJson('PATCH', `${source.url}/v1/tasks/key:${key}`, fields);
  assert.match(await source.xcron('task', 'list'), /@after +key:load/);
  assert.match(await source.xcron('task', 'show', 'key:load'), /@after/);
  await source.xcron('task', 'update', 'key:load', '--timeout', '45s');
  await source.client.update({ key: 'archive' }, { name: 'Archive' });
  await assertLinks(source.client);

  const exported = await source.xcron('export');
  assert.match(exported, /key: archive.*key: load.*key: source/s);
  const file = join(directory, 'tasks.yaml');
  writeFileSync(file, exported);
  assert.match(await source.xcron('apply', file), /0 created · 0 changed · 3 unchanged/);

  const empty = await startNode('empty');
  assert.match(await empty.xcron('apply', file, '--dry-run'), /\b3 (?:to create|created)/);
  assert.match(await empty.xcron('apply', file), /3 created/);
  await assertLinks(empty.client);
  assert.match(await empty.xcron('apply', file), /0 created · 0 changed · 3 unchanged/);
}
