import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { parseEnv } from 'node:util';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { connect } from '../../src/client/client.ts';
import { extractCodeBlocks } from '../e2e/docs-commands.ts';
import { YEARLY_TASK } from '../harness/client.ts';
import { until } from '../harness/wait.ts';
import { readProjectFile } from '../support/project-files.ts';
import { copyDockerProject, type DockerProject } from './containers/docker-project.ts';

/** Runs the commands of docs/docker.md under a Docker engine, which it never restarts. */
const hasDocker = spawnSync('docker', ['info', '--format', '{{.ServerVersion}}']).status === 0;
/** A generous timeout: on an idle machine, startup takes seconds. */
const READY_MS_MAX = 300_000;
const TASK = { schedule: YEARLY_TASK.schedule, callback: { url: 'http://app:9000/' } };

const BLOCKS = extractCodeBlocks(readProjectFile('docs/docker.md')).map(({ source }) => source);
const [START, CALLBACK, BACK_UP, MOVE_AWAY, RESTORE_NEWEST, RESTORE_FILE, UPGRADE, ...OTHERS] = BLOCKS;
const [START_CLUSTER, BACK_UP_CLUSTER, UPGRADE_CLUSTER, MOVE_CLUSTER_AWAY, RESTORE_CLUSTER, RUN, ...UNTESTED] = OTHERS;
const [STOP_AND_UPGRADE_CLUSTER] = extractCodeBlocks(readProjectFile('docs/upgrades.md'))
  .map(({ source }) => source)
  .filter((source) => source.startsWith('docker compose'));

test('every block of docs/docker.md has a test', () => {
  assert.match(RUN, /^docker build/);
  assert.deepEqual(UNTESTED, []);
});

describe('docs/docker.md', { skip: !hasDocker && 'there is no Docker engine' }, () => {
  let project: DockerProject;
  before(async () => {
    project = await copyDockerProject();
  });
  after(async () => {
    await project.run('.', `docker image rm --force ${project.name}`);
    removeOwn(project.home);
  });

  function openCompose(folder: string) {
    const run = (script: string, exitCode?: number) => project.run(folder, script, exitCode);
    const untilPrinted = async (script: string, expected: RegExp): Promise<void> => {
      let output = '';
      const isPrinted = async (): Promise<boolean> => {
        output = await run(`${script} || true`);
        return expected.test(output);
      };
      await until(isPrinted, () => `${script}\n${output}`, READY_MS_MAX);
    };
    /** Docker takes `docker kill` for a stop, so this kills the child of the container's init. */
    const crash = async (service: string, restarts: number): Promise<void> => {
      await run(`docker compose exec ${service} sh -c 'kill -KILL $(cat /proc/1/task/1/children)' || true`);
      await untilPrinted(
        `docker inspect --format '{{.RestartCount}} {{.State.Status}}' $(docker compose ps --all --quiet ${service})`,
        new RegExp(`^${restarts} running`),
      );
      await run(`docker compose exec ${service} xcron wait`);
    };
    const connectTo = (port: number) =>
      connect({
        url: project.localize(`http://127.0.0.1:${port}`),
        token: parseEnv(readFileSync(join(project.root, folder, '.env'), 'utf8')).XCRON_API_TOKEN,
      });
    return { run, untilPrinted, crash, connectTo };
  }

  test('one node beside an application', async (t) => {
    const { run, untilPrinted, crash, connectTo } = openCompose('ops/docker');
    t.after(() => run('docker compose down --volumes'));
    await project.run('.', START.replace('=UTC', '=Europe/Berlin'));
    const client = connectTo(8000);
    const kept = await client.create(TASK);

    await t.test('has its time zone and the address of the host, and calls the application', async () => {
      assert.equal(kept.timezone, 'Europe/Berlin');
      await run('docker compose exec xcron getent hosts host.docker.internal');
      await run(CALLBACK);
      await untilPrinted('docker compose logs app', /attempt 1 +POST \/hello/);
      await assert.rejects(
        client.create({ ...TASK, callback: { url: 'http://localhost:9000/' } }),
        /host\.docker\.internal/,
      );
    });
    await t.test('returns after each of four crashes', async () => {
      for (const restarts of [1, 2, 3, 4]) await crash('xcron', restarts);
      assert.equal((await client.get(kept.id))?.id, kept.id);
    });
    await t.test('restores a downloaded backup', async () => {
      await run(BACK_UP);
      const lost = await client.create(TASK);
      await run(MOVE_AWAY);
      await run('find ~/xcron.old.* -name log.db | grep .');
      await run(RESTORE_FILE);
      assert.deepEqual([(await client.get(kept.id))?.id, await client.get(lost.id)], [kept.id, null]);
    });
    await t.test('keeps its tasks in an upgrade, and restores a scheduled backup', async () => {
      const added = await client.create(TASK);
      await run('echo XCRON_BACKUP_INTERVAL=1s >> .env');
      await run(UPGRADE);
      await run('docker compose exec xcron touch /var/backups/xcron/now');
      await untilPrinted(
        "docker compose exec xcron find /var/backups/xcron -name '*.backup' -newer /var/backups/xcron/now",
        /xcron-/,
      );
      await run('docker compose down');
      await run(MOVE_AWAY);
      await run(RESTORE_NEWEST);
      assert.equal((await client.get(added.id))?.id, added.id);
    });
    await t.test('names the directory and both ids if another user owns the volume', async () => {
      assert.match(await run('docker compose run --rm --user 1234 xcron', 74), /\/var\/lib\/xcron.*id 1000.*id 1234/s);
    });
  });

  test('a cluster survives a crash, both kinds of upgrade and a restore', async (t) => {
    const { run, untilPrinted, crash, connectTo } = openCompose('ops/compose');
    const untilThreeVoters = () =>
      untilPrinted('docker compose exec n1 xcron cluster members', /(?:^n\d .*voter.*\n){3}/m);
    // The secrets could be mistaken for numbers.
    await run('sed "/^XCRON_JOIN/!s/=$/=12e34f$(openssl rand -hex 32)/" env.example > .env');
    t.after(() => run('docker compose down --volumes'));
    await run(START_CLUSTER);
    await untilThreeVoters();
    await untilPrinted('docker compose logs n2', new RegExp(project.localize('dashboard at http://127.0.0.1:8002/')));
    const client = connectTo(8003);
    const kept = await client.create(TASK);
    await crash('n1', 1);
    await run(BACK_UP_CLUSTER);

    await run("echo 'ENV UPGRADED=yes' >> ../Dockerfile");
    await run(UPGRADE_CLUSTER);
    for (const node of ['n1', 'n2', 'n3']) await run(`docker compose exec ${node} printenv UPGRADED`);
    await run("echo 'ENV STOPPED=yes' >> ../Dockerfile");
    await run(STOP_AND_UPGRADE_CLUSTER);
    for (const node of ['n1', 'n2', 'n3']) await run(`docker compose exec ${node} printenv STOPPED`);
    assert.equal((await client.get(kept.id))?.id, kept.id);

    const lost = await client.create(TASK);
    await run(MOVE_CLUSTER_AWAY);
    await run(RESTORE_CLUSTER);
    await untilThreeVoters();
    assert.deepEqual([(await client.get(kept.id))?.id, await client.get(lost.id)], [kept.id, null]);
  });

  test('a node starts without Compose', async (t) => {
    const { name, run } = project;
    t.after(() => run('.', `docker rm --force ${name}; docker volume rm ${name}`));
    await run('.', `export XCRON_API_TOKEN=$(openssl rand -hex 32)\n${RUN}`);
    await run('.', `docker exec ${name} xcron wait`);
  });
});
