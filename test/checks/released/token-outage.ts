import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { FEATURE_LEVELS } from '../../../src/tasks/log/entry-version.ts';
import { withScenarioFixture } from '../../faults/scenarios/scenario.ts';
import { createTask, sendJson } from '../../harness/client.ts';
import { openSink } from '../../harness/sink.ts';
import { until } from '../../harness/wait.ts';
import { headers } from '../../node/delivery/http/credentials/credential-node-fixture.ts';
import { startHttpTarget } from '../../node/delivery/http/test-servers.ts';
import { queryState } from '../../store/large-runs.ts';
import { assertRefusesToStart, checksumFiles } from './downgrade.ts';
import { checkStateHashes, restartWithVersion, retryOperation, type UpgradeOptions } from './rolling-upgrade.ts';

/** The only release that recognizes a token outage by its wording. */
export const UNTYPED_CAUSES_RELEASE = '89c485ea';

/** A hash of its origin assigns each target to the leader or to the sender node, which needs at least one. */
const TARGETS = 24;

interface Run {
  readonly failures: number;
  readonly state: string;
  readonly attempts: readonly { readonly node_id: string; readonly error: string | null; readonly cause?: string }[];
}

/** The token endpoint and the receiver of alerts are down for every combination of leader and sender versions. */
export async function checkUpgradeInTokenOutage(
  t: TestContext,
  { directory, released, current }: Omit<UpgradeOptions, 'entryVersion'>,
): Promise<void> {
  let isDown = true;
  const login = await startHttpTarget(t, (_, response) => {
    if (isDown) response.writeHead(503).end();
    else response.end(JSON.stringify({ access_token: 'issued-value', expires_in: 3_600 }));
  });
  const targets = await Promise.all(Array.from({ length: TARGETS }, () => openSink()));
  const failing = await openSink(() => ({ status: 400, delayMs: 0 }));
  const alerts: string[] = [];
  const receiver = await openSink(({ body }) => {
    if (!isDown) alerts.push(body);
    return { status: isDown ? 503 : 200, delayMs: 0 };
  });
  t.after(() => Promise.all([...targets, failing, receiver].map((sink) => sink.close())));
  const credentials = join(directory, 'credentials.toml');
  writeFileSync(join(directory, 'secret'), 'client-secret');
  writeFileSync(
    credentials,
    `[oauth2.billing]
    origins = ${JSON.stringify(targets.map(({ url }) => url))}
    token_url = "${login.url}"
    client_id = "xcron"
    client_secret_file = "secret"`,
  );
  const shape = { program: released, senderNodes: 1, flags: ['--callback-credentials', credentials] };

  await withScenarioFixture({ directory }, shape, async ({ cluster }) => {
    const [first, ...others] = cluster.voters;
    const [sender] = cluster.senderNodes;
    assert.ok(first !== undefined && sender !== undefined);
    const read = <Body>(path: string) => sendJson<Body>('GET', first.node.url + path);
    const readRun = async (id: string) => (await read<{ items: Run[] }>(`/v1/tasks/${id}/executions`)).items[0];
    const readFailures = async (id: string) =>
      (await readRun(id))?.attempts.filter(({ error }) => error === 'token_unavailable') ?? [];
    const waitForState = (id: string, state: string) =>
      until(
        async () => (await readRun(id))?.state === state,
        async () => `the run has not ${state}: ${JSON.stringify(await readRun(id))}`,
      );
    const waiting: string[] = [];
    const failed: string[] = [];

    const addAlert = async (): Promise<void> => {
      const task = { schedule: 'now', callback: { url: failing.url }, on_failure: { url: receiver.url } };
      const { taskId } = await createTask(first.node.url, task);
      failed.push(taskId);
      await waitForState(taskId, 'failed');
    };
    /** Resolves to whether the sender node has reported the outage. */
    const addRun = async (): Promise<boolean> => {
      const task = { schedule: 'now', callback: { url: targets[waiting.length % TARGETS]?.url ?? '', headers } };
      const { taskId } = await createTask(first.node.url, task);
      waiting.push(taskId);
      await until(
        async () => (await readFailures(taskId)).length > 0,
        async () => `no token was requested: ${JSON.stringify(await readRun(taskId))}`,
      );
      assert.equal((await readRun(taskId))?.failures, 0);
      return (await readFailures(taskId)).every(({ node_id }) => node_id === sender.node.nodeId);
    };
    const addWork = async (): Promise<void> => {
      await addAlert();
      await until(addRun, () => 'the sender node gets no run');
    };

    await addWork();
    await restartWithVersion(sender, current);
    await addWork();
    await restartWithVersion(first, current);
    await retryOperation(cluster, 'transfer', { node_id: first.node.nodeId });
    await addWork();
    await restartWithVersion(sender, released);
    await addWork();
    for (const machine of [...others, sender]) await restartWithVersion(machine, current);
    await until(
      async () => (await read<{ feature_level: number }>('/v1/cluster')).feature_level >= FEATURE_LEVELS.attemptCauses,
      () => 'the feature level has not risen',
    );
    await addWork();

    isDown = false;
    // A success on their route ends the backoff of the waiting alerts.
    await addAlert();
    for (const id of waiting) {
      await waitForState(id, 'succeeded');
      for (const { cause } of await readFailures(id)) assert.equal(cause, 'token_outage');
      assert.equal((await readRun(id))?.failures, 0);
      assert.ok(targets.some(({ taskIds }) => taskIds.has(id)));
    }
    for (const id of failed)
      await until(
        () => alerts.some((body) => body.includes(id)),
        () => `no alert for task ${id}`,
      );
    assert.deepEqual(await checkStateHashes(cluster), []);
    for (const { node } of cluster.voters) {
      const countCauses = `SELECT count(*) FROM executions WHERE instr(document, '"cause":"token_outage"')`;
      assert.notEqual(queryState(node.dataDirectory, countCauses), 0);
      const files = checksumFiles(node.dataDirectory);
      await assertRefusesToStart(node, released);
      assert.deepEqual(checksumFiles(node.dataDirectory), files);
    }
  });
}
