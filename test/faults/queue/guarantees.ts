import { defineJob, type JobRun } from '../../../src/client/client.ts';
import { sleep, waitFor } from '../../harness/wait.ts';
import type { ScenarioOutcome } from '../scenarios/scenario.ts';
import {
  brokenIf,
  killLeader,
  type QueueTestbed,
  SECRET,
  SIGNATURE,
  serve,
  startWorker,
  waitAtMost,
} from './testbed.ts';

/** The rows whose results do not depend on the speed of the machine. */

const QUIET_MS = 1_000;

/** An event arrives before and during its run. With an idempotency key it also arrives afterwards. */
export async function runDuplicates(testbed: QueueTestbed, killsLeader: boolean): Promise<ScenarioOutcome> {
  const payloads: string[] = [];
  const release = Promise.withResolvers<void>();
  const pay = defineJob('pay', {
    async run({ data }: JobRun<string>) {
      payloads.push(data);
      await release.promise;
      return data;
    },
  });
  const app = testbed.client.app(killsLeader ? 'payouts-failover' : 'payouts', { pay });
  const sendOnce = (copy: number) => app.pay.enqueue(`idempotent ${copy}`, { idempotencyKey: 'event-1' });
  const sendKept = (copy: number) => app.pay.enqueue(`kept ${copy}`, { key: 'library-1', ifExists: 'keep' });
  await using cleanup = new AsyncDisposableStack();
  const once = [await sendOnce(1)];
  const kept = [await sendKept(1), await sendKept(2)];
  cleanup.use(await startWorker(app, 4));
  cleanup.defer(release.resolve);
  await waitFor(
    () => payloads.length >= 2,
    () => `only [${payloads}] have started`,
  );
  if (killsLeader) cleanup.use(await killLeader(testbed));
  once.push(await sendOnce(2));
  kept.push(await sendKept(3));
  release.resolve();
  await once[0]?.result();
  once.push(await sendOnce(3));
  const results = await Promise.all([...once, ...kept].map((job) => job.result({ timeoutMs: 30_000 })));
  await sleep(QUIET_MS);
  const flags = [once, kept].map((jobs) => jobs.map(({ duplicate }) => duplicate === true).join());
  const ran = payloads.toSorted().join();
  return {
    figure: `three calls with an idempotency key and three with keep ran [${ran}]; duplicate: [${flags.join('] and [')}]`,
    met: true,
    broken: [
      ...brokenIf(ran !== 'idempotent 1,kept 1', `[${ran}] ran`),
      ...brokenIf(
        flags.some((one) => one !== 'false,true,true'),
        'a handle has the wrong value of duplicate',
      ),
      ...brokenIf(new Set(results).size !== 2, `the handles returned [${results}]`),
    ],
  };
}

const CLEANUP_MS = 2_000;
const DEADLINE_MS = 1_000;
const ATTEMPTS = 3;

/** Each handler ignores its signal, and returns well within its lease. */
export async function runStoppingHandlers({ client, api }: QueueTestbed): Promise<ScenarioOutcome> {
  const handlers = { started: 0, running: 0, runningMax: 0 };
  async function run(): Promise<void> {
    handlers.started += 1;
    handlers.running += 1;
    handlers.runningMax = Math.max(handlers.runningMax, handlers.running);
    await sleep(DEADLINE_MS + CLEANUP_MS);
    handlers.running -= 1;
  }
  const waitForStarts = (count: number) =>
    waitFor(
      () => handlers.started >= count,
      () => `${handlers.started} of ${count} handlers have started`,
    );
  await api.operate('set-limit', { name: 'single', concurrency: 1 });
  const retry = { attempts: ATTEMPTS, backoff: '100ms' };
  const app = client.app('studio', {
    encode: defineJob('encode', { limit: 'single', run }),
    render: defineJob('render', { deadline: `${DEADLINE_MS}ms`, retry, run }),
  });
  await using _worker = await startWorker(app, 4);

  const cancelled = await app.encode.enqueue(undefined);
  await waitForStarts(1);
  const next = await app.encode.enqueue(undefined);
  await client.cancel(cancelled.id);
  await next.result();
  const afterCancellation = handlers.runningMax;

  await waitAtMost(CLEANUP_MS, () => handlers.running === 0);
  Object.assign(handlers, { started: 0, runningMax: 0 });
  await app.render.enqueue(undefined);
  await waitForStarts(ATTEMPTS);
  return {
    figure: `handlers at once: ${afterCancellation} under a limit of 1 after a cancellation, and ${handlers.runningMax} for ${ATTEMPTS} attempts that passed their deadline`,
    met: true,
    broken: brokenIf(Math.max(afterCancellation, handlers.runningMax) > 1, 'two handlers ran at once'),
  };
}

const PAUSED_JOBS = 10;

export async function runPausedEndpoint(testbed: QueueTestbed): Promise<ScenarioOutcome> {
  const { client, api } = testbed;
  let starts = 0;
  const charge = defineJob('charge', { run: () => (starts += 1) });
  const url: string = await serve(testbed, (request) => app.handler({ secret: SECRET })(request));
  const app = client.app('serverless', { charge }, { endpoint: { url, signature: SIGNATURE } });
  const type = { app: 'serverless', job: 'charge' };
  await api.operate('pause-jobs', type);
  await Promise.all(Array.from({ length: PAUSED_JOBS }, () => app.charge.enqueue(undefined)));
  await sleep(QUIET_MS);
  const whilePaused = starts;
  await api.operate('resume-jobs', type);
  await waitFor(
    () => starts >= PAUSED_JOBS,
    () => `${starts} of ${PAUSED_JOBS} jobs ran after the pause`,
  );
  return {
    figure: `${whilePaused} of ${PAUSED_JOBS} ran during the pause, and ${starts - whilePaused} after it`,
    met: true,
    broken: brokenIf(whilePaused > 0, 'a paused type ran'),
  };
}

const CALL_INTERVAL_MINUTES = 5;
const FAILING_MINUTES = { min: 80, max: 360 };

/**
 * Steps the clocks of all nodes forward between the calls, so the cluster must have shiftable clocks. Retries that
 * would be due between two steps are skipped.
 */
export async function runFailingKey(testbed: QueueTestbed): Promise<ScenarioOutcome> {
  const minutes = Math.max(FAILING_MINUTES.min, FAILING_MINUTES.max * testbed.scale);
  const alertMinutes: number[] = [];
  let minute = 0;
  let attempts = 0;
  let latestCall = -1;
  const url = await serve(testbed, async () => {
    alertMinutes.push(minute);
    return new Response(null, { status: 204 });
  });
  const refresh = defineJob('refresh', {
    on_failure: { url },
    run({ data }: JobRun<number>) {
      attempts += 1;
      latestCall = data;
      throw new Error('the credentials have expired');
    },
  });
  const app = testbed.client.app('accounts', { refresh });
  await using _worker = await startWorker(app, 1);
  for (; minute < minutes; minute += CALL_INTERVAL_MINUTES) {
    await shiftClocks(testbed, minute * 60_000);
    await app.refresh.enqueue(minute, { key: 'account-1' });
    await waitFor(
      () => latestCall === minute,
      () => `the call of minute ${minute} has not run`,
    );
  }
  await sleep(QUIET_MS);
  const deadLetters = await testbed.api.list('/v1/executions?state=failed&app=accounts&job=refresh');
  return {
    figure: `${attempts} failed attempts in ${minutes} minutes of shifted clocks, ${deadLetters.length} dead letters, and alerts at the minutes [${alertMinutes}]`,
    met: true,
    broken: brokenIf(alertMinutes.length === 0, 'a key failed without an alert'),
  };
}

/** Resolves when every node reads the new time. */
async function shiftClocks({ cluster }: QueueTestbed, byMs: number): Promise<void> {
  const shifts = cluster.voters.map(({ node, shiftClock }) => {
    shiftClock(byMs);
    return waitFor(
      async () => {
        const response = await fetch(`${node.url}/v1/cluster`);
        await response.arrayBuffer();
        return Date.parse(response.headers.get('date') ?? '') > Date.now() + byMs - 60_000;
      },
      () => `the clock of ${node.nodeId} has not moved`,
    );
  });
  await Promise.all(shifts);
}
