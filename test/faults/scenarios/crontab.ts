import { spawn } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { commandLine } from '../../../src/cli/launch/build.mjs';
import { connect, type Xcron } from '../../../src/client/client.ts';
import { checkOutRelease, RELEASED_VERSIONS } from '../../checks/released/checkout.ts';
import { captureChildOutput } from '../../harness/node-process.ts';
import { openTcpProxy } from '../../harness/tcp-proxy.ts';
import { sleep, until } from '../../harness/wait.ts';
import { ROOT } from '../../support/project-files.ts';
import { type DeliveryFixture, STABLE_LEADER, withCluster } from '../delivery/fixture.ts';
import type { Scenario, ScenarioOutcome } from './scenario.ts';

const SETTLE_MS_MAX = 150_000;
const PHASE_MS = 3_000;
/** Longer than a lease. */
const PARTITION_MS = 40_000;
/** Longer than the ten seconds after which a run is a misfire. */
const STALL_MS = 15_000;

export const crontabScenario: Scenario = {
  name: 'crontab',
  goal: 'three runners, one of them released, with a partition, stalls, kills and a change of the file: no line runs twice, and the report has every due time',
  run: (context) => withCluster(context, STABLE_LEADER, (fixture) => runCrontab(fixture, context.log)),
};

async function collect<Item>(items: AsyncIterable<Item>): Promise<readonly Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}

/** Each start writes a unique word to the line's file, and to the output that its run stores. */
const toLine = (name: string, seconds: string, after = ''): string =>
  `# xcron: name=${name} overlap=allow\n${seconds} * * * * * * echo $PPID-$$ | tee -a ${name}.starts${after}\n`;
const COMMON = toLine('tick', '*') + toLine('slow', '*', '; sleep 4');
const BACKUP =
  '# xcron: name=backup\n0 0 29 2 * echo >> backup.starts; until [ -e healed ]; do sleep 1; done; sleep 10; touch backup.done\n';
/** One due time, which falls into a stall. */
const toDailyLine = (atMs: number): string => {
  const at = new Date(atMs);
  return `CRON_TZ=UTC\n# xcron: name=daily\n${at.getUTCSeconds()} ${at.getUTCMinutes()} ${at.getUTCHours()} * * * * echo >> daily.starts\n`;
};
const OLD_FILE = COMMON + toLine('edited', '*/2') + toLine('removed', '*');
const NEW_FILE = COMMON + toLine('edited', '*/3') + toLine('added', '*');

async function runCrontab(fixture: DeliveryFixture, log: (line: string) => void): Promise<ScenarioOutcome> {
  const { cluster, api, cleanup, directory } = fixture;
  const url = cluster.voters.map(({ node }) => node.url).join();
  const client = connect({ url });
  const write = (at: number, text: string): void => writeFileSync(join(directory, `crontab-${at}`), text);
  const proxies = await Promise.all(cluster.voters.map(({ node }) => openTcpProxy(Number(new URL(node.url).port))));
  for (const proxy of proxies) cleanup.defer(() => proxy.close());
  const proxied = proxies.map(({ port }) => `http://127.0.0.1:${port}`).join();
  const released = checkOutRelease(RELEASED_VERSIONS.at(-1)?.commit ?? '', join(directory, 'released'));
  const start = (at: number, text = OLD_FILE, program = commandLine(ROOT)) => {
    write(at, text);
    const args = ['cron', `crontab-${at}`, '--dialect', 'supercronic', '--server', proxied, '--app', 'web'];
    const options = { cwd: directory, env: { PATH: process.env.PATH } };
    const runner = captureChildOutput(spawn(process.execPath, [program, ...args], options));
    cleanup.defer(() => void runner.process.kill('SIGKILL'));
    return runner;
  };
  const runners = [0, 1, 2].map((at) => start(at, OLD_FILE + BACKUP));
  const describe = (): string => runners.map(({ output }) => output().slice(-1_000)).join('\n');
  const roll = async (text: string): Promise<void> => {
    for (const [at, runner] of runners.entries()) {
      write(at, text);
      runner.process.kill('SIGHUP');
      await sleep(PHASE_MS);
    }
  };
  const readState = async (): Promise<string> => {
    const tasks = await collect(client.list({ state: 'scheduled' }));
    const changing = tasks.filter(({ key }) => key !== 'web:backup' && key !== 'web:daily');
    return `${changing.map(({ key, schedule }) => `${key} ${schedule.split(' ')[0]}`).sort()}`;
  };
  const broken: string[] = [];
  const expectState = async (when: string, expected: string): Promise<void> => {
    const state = await readState();
    log(`${when}: ${state}`);
    if (state !== expected) broken.push(`${when}, the schedules are ${state} instead of ${expected}`);
  };
  await until(() => runners.every(({ output }) => output().includes('slow: started')), describe, SETTLE_MS_MAX);
  const countStarts = (name: string): number =>
    existsSync(join(directory, `${name}.starts`)) ? readFileSync(join(directory, `${name}.starts`), 'utf8').length : 0;
  await client.run({ key: 'web:backup' });
  await until(() => countStarts('backup') > 0, describe, SETTLE_MS_MAX);
  log('all runners are cut off');
  for (const proxy of proxies) proxy.cut('both');
  await sleep(PARTITION_MS);
  for (const proxy of proxies) proxy.heal();
  writeFileSync(join(directory, 'healed'), '');
  await until(
    () => runners.some(({ output }) => /backup: (?:exit status|signal)/.test(output())),
    describe,
    SETTLE_MS_MAX,
  );
  if (!existsSync(join(directory, 'backup.done'))) broken.push('the backup did not survive the partition');

  const dueAtMs = Date.now() + 4 * PHASE_MS;
  write(1, OLD_FILE + toDailyLine(dueAtMs));
  runners[1]?.process.kill('SIGHUP');
  await until(async () => (await client.get({ key: 'web:daily' })) !== null, describe, SETTLE_MS_MAX);
  await sleep(dueAtMs - PHASE_MS - Date.now());
  log('all nodes and runners stall');
  for (const { node } of cluster.voters) node.freeze();
  for (const runner of runners) runner.process.kill('SIGSTOP');
  await sleep(PHASE_MS + STALL_MS);
  for (const { node } of cluster.voters) node.thaw();
  for (const runner of runners) runner.process.kill('SIGCONT');
  await until(() => countStarts('daily') > 0, describe, SETTLE_MS_MAX);

  write(1, OLD_FILE);
  runners[1]?.process.kill('SIGHUP');
  for (const runner of [runners[0], runners[2]]) runner?.process.kill('SIGKILL');
  runners[0] = start(0);
  runners[2] = start(2, OLD_FILE, released);
  await until(() => runners.every(({ output }) => output().includes('slow: started')), describe, SETTLE_MS_MAX);
  await sleep(PHASE_MS);
  const { leader } = await api.findRoles();
  await leader.node.stop('SIGKILL');
  await sleep(PHASE_MS);
  leader.node.start();
  await api.findRoles();

  await roll(NEW_FILE);
  await expectState('after the change', 'web:added *,web:edited */2,web:removed *,web:slow *,web:tick *');
  await until(async () => !(await readState()).includes('removed'), describe, SETTLE_MS_MAX);
  await expectState('after the agreement', 'web:added *,web:edited */3,web:slow *,web:tick *');
  await roll(OLD_FILE);
  await expectState('after the rollback', 'web:added *,web:edited */3,web:removed *,web:slow *,web:tick *');
  await until(async () => !(await readState()).includes('added'), describe, SETTLE_MS_MAX);
  await expectState('after its agreement', 'web:edited */2,web:removed *,web:slow *,web:tick *');

  await client.pauseAll({ tag: 'cron:web' });
  for (const runner of runners) runner.process.kill('SIGTERM');
  await Promise.all(runners.map(({ ended }) => ended));
  for (const name of ['backup', 'daily'])
    if (countStarts(name) !== 1) broken.push(`${name} started ${countStarts(name)} times instead of once`);
  const figures: string[] = [];
  for (const name of ['tick', 'slow', 'edited', 'removed', 'added'])
    figures.push(await checkLine(client, name, join(directory, `${name}.starts`), broken));
  return { figure: figures.map((figure) => `\n  ${figure}`).join(''), met: true, broken };
}

/** Every start must belong to a run of its own: a succeeded one, or one that was lost with its runner. */
async function checkLine(client: Xcron, name: string, file: string, broken: string[]): Promise<string> {
  const starts = existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : [];
  const tasks = await collect(client.list({ key: `web:${name}` }));
  const reports = (await collect(client.taskReports())).filter(({ task }) => task.key === `web:${name}`);
  const outcomes = new Map<string, number>();
  for (const { total } of reports)
    for (const [outcome, count] of Object.entries(total.outcomes))
      outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + count);
  const sum = (field: 'due' | 'succeeded' | 'failed'): number =>
    reports.reduce((all, one) => all + one.total[field], 0);
  const due = sum('due');
  const succeeded = sum('succeeded');
  const failed = sum('failed');
  const accounted = [...outcomes.values()].reduce((all, count) => all + count, 0);
  if (succeeded === 0 || starts.length < succeeded || starts.length > succeeded + (outcomes.get('unknown') ?? 0))
    broken.push(`${name} started ${starts.length} times, but ${succeeded} runs succeeded and ${failed} failed`);
  if (accounted !== due) broken.push(`${name} was due ${due} times, but the report has ${accounted} outcomes`);
  const runs = (await Promise.all(tasks.map(({ id }) => collect(client.executions(id))))).flat();
  const succeededRuns = runs.filter(({ state }) => state === 'succeeded');
  if (new Set(succeededRuns.map(({ scheduled_at }) => scheduled_at)).size !== succeededRuns.length)
    broken.push(`${name} succeeded twice for one due time`);
  for (const { id, result } of succeededRuns)
    if (!starts.includes((result as { output: string }).output)) broken.push(`run ${id} has the output of no start`);
  return `${name}: ${due} due, ${starts.length} starts, ${[...outcomes].map((pair) => pair.join(' ')).join(', ')}`;
}
