import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { NAMESPACES_LEVEL, NOTIFICATION_OPTIONS_LEVEL, OUTAGES_LEVEL } from '../../../src/tasks/entry-version.ts';
import { TASK_FIELD_ENTRIES } from '../../../src/tasks/fields/task-fields.ts';
import { YEARLY } from '../../../test/whole/client.ts';
import { EVERY_FIELD } from '../../../test/whole/every-field.ts';
import { call } from '../../faults/call.ts';
import { onScene } from '../../faults/scenarios/scenario.ts';
import { checkStates } from '../../faults/state-check.ts';
import { until } from '../../faults/waiting.ts';
import { replace, type Upgrade, untilDone } from './upgrading.ts';

const FAILED_MS_MAX = 60_000;

/** A task with every field that this version of entries supports. Newer fields are refused in a mixed cluster. */
function createFullTask(entryVersion: number): object {
  const later = new Set<string>(
    TASK_FIELD_ENTRIES.filter(([, { since }]) => since > entryVersion).map(([name]) => name),
  );
  const { key: _, ...known } = Object.fromEntries(Object.entries(EVERY_FIELD).filter(([name]) => !later.has(name)));
  if (entryVersion >= NOTIFICATION_OPTIONS_LEVEL) return known;
  const { on_failure, on_success } = EVERY_FIELD;
  return { ...known, on_failure: { url: on_failure.url }, on_success: { url: on_success.url } };
}

/** From version 9 on, a run waits for a target that refuses connections, so it needs a deadline to fail. */
function createFailingTask(entryVersion: number): object {
  const retry = { attempts: 2, backoff: '100ms' };
  if (entryVersion < OUTAGES_LEVEL) return { ...YEARLY, schedule: '* * * * * *', max_runs: 1, retry };
  return { ...YEARLY, schedule: new Date(Date.now() + 1_000).toISOString(), retry, give_up_after: '5s' };
}

/**
 * Two members of a released version and a present one keep tasks with every field, first with a released leader and
 * then with the present one. Resolves to where the state of a member is not what the present version makes of the log.
 */
export function shareState({ directory, released, present, entryVersion }: Upgrade): Promise<readonly string[]> {
  const full = createFullTask(entryVersion);
  const secrets = join(directory, 'secrets');
  mkdirSync(secrets);
  writeFileSync(join(secrets, EVERY_FIELD.signature), Buffer.alloc(32, 7).toString('base64'));
  return onScene({ directory }, { program: released, flags: ['--secrets-dir', secrets] }, async (scene) => {
    const { cluster } = scene;
    const [old, upgraded] = cluster.voters;
    assert.ok(old !== undefined && upgraded !== undefined);
    await replace(upgraded, present);
    await untilDone(cluster, 'set-limit', { name: EVERY_FIELD.limit, rate: '10/s' });
    await scene.fireEverySecond(2);
    for (const [at, { node }] of [old, upgraded].entries()) {
      await untilDone(cluster, 'transfer', { node_id: node.nodeId });
      const [filled, emptied] = [`filled-${at}`, `emptied-${at}`];
      await put(node.url, [
        full,
        createFailingTask(entryVersion),
        { ...YEARLY, key: filled },
        { ...full, key: emptied },
      ]);
      await put(node.url, [
        { ...full, key: filled },
        { ...YEARLY, key: emptied },
      ]);
      if (entryVersion >= NAMESPACES_LEVEL) await useVersion9(upgraded.node.url, at);
      await until(
        async () => {
          const answer = await call({ method: 'GET', url: `${node.url}/v1/dead-letters` });
          return answer.kind === 'answered' && (answer.value.items as readonly object[]).length > at;
        },
        () => `no run has failed for good with ${node.nodeId} as the leader`,
        FAILED_MS_MAX,
      );
    }
    const found: string[] = [];
    await checkStates(cluster, (what) => found.push(what));
    return found;
  });
}

/** An upgraded member must accept the features of version 9 while a member of that version is left. */
async function useVersion9(url: string, round: number): Promise<void> {
  for (const [path, body] of [
    ['/v1/targets', { url: 'https://api.example', concurrency: 400 + round }],
    [`/v1/calendars/holidays-${round}`, ['2099-12-24']],
    [`/v1/namespaces/shop/tasks/key:report-${round}`, { ...YEARLY, except: [`holidays-${round}`] }],
  ] as const) {
    const response = await call({ method: 'PUT', url: url + path, body });
    assert.ok(response.kind === 'answered' && response.status < 300, `${path}: ${JSON.stringify(response)}`);
  }
}

/** Creates tasks, or changes those whose key exists. */
async function put(url: string, tasks: readonly object[]): Promise<void> {
  const answer = await call({ method: 'POST', url: `${url}/v1/tasks/bulk`, body: { tasks } });
  assert.ok(answer.kind === 'answered' && answer.status === 200, JSON.stringify(answer));
  for (const { result, error } of answer.value.items as readonly { readonly result: string; readonly error?: object }[])
    assert.match(result, /created|changed/, JSON.stringify(error));
}
