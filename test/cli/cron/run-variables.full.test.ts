import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { movableClock, startNode } from '../../../src/embedded/embedded.ts';
import type { EmbeddedNode } from '../../../src/embedded/types.ts';
import { until, waitFor } from '../../harness/wait.ts';
import { ROOT } from '../../support/project-files.ts';
import { createTemporaryDirectory, runCliInProcess, spawnCli, startFakeNode } from '../cli-harness.ts';

const GUIDE = readFileSync(join(ROOT, 'docs/crontabs.md'), 'utf8');
const [, DUMP = '', REPAIR = ''] =
  /## The run's date[\s\S]*?```text\n([^`]*)```[\s\S]*?```sh\nxcron (.*)\n/.exec(GUIDE) ?? [];
const COPY = '# xcron: name=copy after=dump\n0 2 * * * cp shop-$XCRON_RUN_DATE.sql copy-$XCRON_RUN_DATE.sql\n';
const HOUR_MS = 3_600_000;

/** The node's clock starts three days ago, because the command line counts `--from 3d` from the real time. */
async function startShop(t: TestContext, crontab: string) {
  const startMs = Date.now() - 72 * HOUR_MS;
  // In this zone, 02:00 is half a day away, so that no night is at the edge of the three days.
  const offset = ((14 - new Date(startMs).getUTCHours() + 36) % 24) - 12;
  const zone = `Etc/GMT${offset > 0 ? '-' : '+'}${Math.abs(offset)}`;
  const dates = [12, 36, 60].map((hours) => new Date(startMs + (hours + offset) * HOUR_MS).toISOString().slice(0, 10));
  const clock = movableClock(new Date(startMs));
  const alerts: string[] = [];
  const webhook = await startFakeNode(t, ({ body }) => {
    alerts.push(JSON.parse(body).text);
    return { status: 200, body: '' };
  });
  let node: EmbeddedNode;
  t.after(() => node.stop());
  const options = { clock, dataDir: createTemporaryDirectory(t), settings: { on_failure_url: webhook.url }, log() {} };
  node = await startNode(options);
  const restartNode = async (downtime: string): Promise<void> => {
    await node.stop();
    await clock.advance(downtime);
    node = await startNode(options);
  };
  const directory = createTemporaryDirectory(t);
  const setDump = (script: string): void =>
    writeFileSync(join(directory, 'pg_dump'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  setDump('echo dump >> "$3"');
  writeFileSync(join(directory, 'crontab'), `CRON_TZ=${zone}\n${crontab}`);
  const environment = { PATH: `${directory}:${process.env.PATH}`, HOME: directory };
  const listWorkers = async (): Promise<string[]> =>
    (await (await fetch(`${node.url}/v1/workers`)).json()).items.map(({ id }) => id);
  /** Resolves once the runner has registered its lines and polled, because the clock would not wait for it. */
  const startRunner = async () => {
    const earlier = await listWorkers();
    const runner = spawnCli(t, ['cron', './crontab', '--server', node.url, '--app', 'cron'], {
      directory,
      environment,
    });
    await runner.waitForOutput('out', /running/);
    const count = crontab.match(/name=/g)?.length;
    await until(
      async () => (await Array.fromAsync(node.client.list({ tag: 'cron:cron' }))).length === count,
      runner.err,
    );
    await until(async () => (await listWorkers()).some((id) => !earlier.includes(id)), runner.err);
    return runner;
  };
  const xcron = async (command: string): Promise<void> => {
    const { code, err } = await runCliInProcess([...command.split(' '), '--server', node.url]);
    assert.equal(code, 0, err);
    await clock.advance('1m');
  };
  /** Each run appends a line, so a night that has run twice shows. */
  const readFiles = (prefix: string): string[] =>
    readdirSync(directory)
      .filter((name) => name.startsWith(prefix))
      .map((name) => `${name} ${readFileSync(join(directory, name), 'utf8').trim()}`);
  const assertNights = async (prefix: string): Promise<void> => {
    await until(
      () => readFiles(prefix).length >= 3,
      () => `${readFiles(prefix)}`,
    );
    assert.deepEqual(
      readFiles(prefix),
      dates.map((date) => `${prefix}-${date}.sql dump`),
    );
  };
  return { clock, client: node.client, alerts, restartNode, setDump, startRunner, xcron, readFiles, assertNights };
}

test("the guide's backfill repairs three failed nights, each with its date", async (t) => {
  const { clock, client, setDump, startRunner, xcron, readFiles, assertNights } = await startShop(t, DUMP + COPY);
  setDump('exit 1');
  await startRunner();
  await clock.advance('72h');
  const listStates = async (name: string) =>
    (await Array.fromAsync(client.executions({ key: `cron:${name}` }))).map(({ state }) => state);
  assert.deepEqual(await listStates('dump'), ['failed', 'failed', 'failed']);

  setDump('true');
  await xcron('task run key:cron:dump');
  assert.deepEqual([(await listStates('dump'))[0], (await listStates('copy'))[0]], ['succeeded', 'waiting']);

  setDump('echo dump >> "$3"');
  await xcron('task run key:cron:dump --body {"job":"dump","data":"2020-01-01"}');
  const { value: refused } = await client.executions({ key: 'cron:dump' }).next();
  assert.match(JSON.stringify(refused?.attempts), /422.*takes no parameters/);
  assert.deepEqual(readFiles('shop'), []);

  await xcron(REPAIR);
  await assertNights('shop');
  await xcron(`${REPAIR} --chain`);
  await assertNights('copy');
  await assertNights('shop');
});

test("the guide's backfill repairs three nights without a runner", async (t) => {
  const { clock, client, startRunner, xcron, assertNights } = await startShop(t, DUMP);
  const runner = await startRunner();
  runner.kill('SIGTERM');
  await runner.exited;
  await clock.advance('72h');
  const next = await startRunner();
  // The nights are overdue, not missed, until the node has seen a runner.
  await until(async () => (await client.executions({ key: 'cron:dump' }).next()).value?.state === 'failed', next.err);
  await xcron(REPAIR);
  await assertNights('shop');
});

test('the alert after three nights of downtime names a backfill that repairs them', async (t) => {
  const { alerts, startRunner, restartNode, clock, xcron, assertNights } = await startShop(t, DUMP);
  const runner = await startRunner();
  runner.kill('SIGTERM');
  await runner.exited;
  await restartNode('72h');
  await startRunner();
  await clock.advance('2h');
  const findCommand = () => /has skipped runs .* run "xcron ([^"]*)"/.exec(alerts.join('\n'))?.[1];
  await xcron(await waitFor(findCommand, () => alerts.join('\n')));
  await assertNights('shop');
});
