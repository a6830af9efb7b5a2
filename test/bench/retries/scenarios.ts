import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { reservePort } from '../../harness/ports.ts';
import { sleep } from '../../harness/wait.ts';
import { spawnServer } from '../own-servers.ts';
import type { Behavior } from './proxied-app.ts';
import { END_SECOND, range, SECOND_MS, type Tally, type Testbed } from './testbed.ts';

export interface Result {
  readonly observed: string;
  readonly isMet: boolean;
}

interface Scenario {
  readonly title: string;
  readonly goal: string;
  /** Creates the targets and tasks before the timeline starts. The returned function evaluates them at its end. */
  prepare(testbed: Testbed, namespace: string): Promise<() => Result | Promise<Result>>;
}

const AT_MOST_ONCE = { delivery: 'at_most_once' };
const ON_TIME_MS = 2_000;
/** Two token intervals at 2/m, and a margin for a busy machine. */
const RATE_LIMITED_LATENESS_MS_MAX = 65_000;
const CRASH_EXIT_CODE = 70;
const RESTART_DELAY_MS = 1_000;

export function formatTally({ expected, delivered, failed, unsent, missedInFailover, worstLatenessMs }: Tally): string {
  return [
    `${delivered} of ${expected} delivered`,
    delivered > 0 && `at worst ${(worstLatenessMs / SECOND_MS).toFixed(1)} s late`,
    failed > 0 && `${failed} failed`,
    unsent > 0 && `${unsent} not sent`,
    missedInFailover > 0 && `${missedInFailover} missed in the failover`,
  ]
    .filter(Boolean)
    .join(', ');
}

const evaluate = (tally: Tally, lostMax = 0, latenessMsMax = Number.POSITIVE_INFINITY): Result => ({
  observed: formatTally(tally),
  isMet: tally.failed + tally.unsent <= lostMax && tally.worstLatenessMs <= latenessMsMax,
});

/** The words have no hexadecimal digits, so xcron cannot fold them into one route as ids. */
export const createWordUrls = (prefix: string, count: number): string[] =>
  range(count).map((at) => `${prefix}/${String(at).replace(/\d/g, (digit) => 'klmnopqrst'.charAt(Number(digit)))}`);

const failBetween =
  (testbed: Testbed, fromSecond: number, toSecond: number): Behavior =>
  () =>
    Date.now() >= testbed.toMs(fromSecond) && Date.now() < testbed.toMs(toSecond) ? 'fail' : 'succeed';

const failingTenants: Scenario = {
  title: '`/tenants/N/sync` every 20 s: 30 tenants get 502, 30 are healthy',
  goal: 'no healthy run lost',
  async prepare(testbed, namespace) {
    const app = await testbed.startApp((path) => (Number(path.split('/')[2]) < 30 ? 'fail' : 'succeed'));
    const urls = range(60).map((tenant) => `${app.origin}/tenants/${tenant}/sync`);
    await testbed.createRecurring(namespace, urls.slice(0, 30), 20);
    const runs = await testbed.createRecurring(namespace, urls.slice(30), 20);
    return () => evaluate(testbed.tally(app, runs));
  },
};

const hangingUrls = (periodSeconds: number): Scenario => ({
  title: `1,000 URLs hang beside 20 healthy tasks that run every ${periodSeconds} s`,
  goal: 'no healthy run lost',
  async prepare(testbed, namespace) {
    const app = await testbed.startApp((path) => (path.startsWith('/hang/') ? 'hang' : 'succeed'));
    // The healthy tasks are already running when the other URLs start to hang.
    await testbed.createOneShots(namespace, createWordUrls(`${app.origin}/hang`, 1_000), [5]);
    const runs = await testbed.createRecurring(namespace, createWordUrls(`${app.origin}/ok`, 20), periodSeconds);
    return () => evaluate(testbed.tally(app, runs));
  },
});

const poisonOrder = (where: 'the same' | 'another'): Scenario => ({
  title: `\`/orders/17\` always gets 502; \`at_most_once\` runs for \`/orders/18\` in ${where} namespace`,
  goal: `all within ${ON_TIME_MS / SECOND_MS} s`,
  async prepare(testbed, namespace) {
    const app = await testbed.startApp((path) => (path === '/orders/17' ? 'fail' : 'succeed'));
    await testbed.createOneShots(namespace, [`${app.origin}/orders/17`], [0]);
    const own = where === 'another' ? `${namespace}-other` : namespace;
    // No run is due during the failover, which would delay it.
    const runs = await testbed.createOneShots(own, [`${app.origin}/orders/18`], [35, 40, 80, 100], AT_MOST_ONCE);
    return () => evaluate(testbed.tally(app, runs), 0, ON_TIME_MS);
  },
});

const crashingJob: Scenario = {
  title: 'a job crashes its worker, `attempts: 3`',
  goal: '3 starts, 1 dead letter',
  async prepare(testbed, namespace) {
    const worker = fileURLToPath(new URL('crashing-worker.ts', import.meta.url));
    const args = [worker, testbed.nodeUrls.join(','), namespace, String(CRASH_EXIT_CODE)];
    let starts = 0;
    async function supervise(): Promise<void> {
      while (!testbed.cleanup.disposed) {
        const [exitCode] = await once(spawnServer(testbed.cleanup, process.execPath, args), 'exit');
        if (exitCode === CRASH_EXIT_CODE) starts += 1;
        await sleep(RESTART_DELAY_MS);
      }
    }
    void supervise();
    await testbed.createOneShots(namespace, ['xcron://worker/resize'], [0], { retry: { attempts: 3 } });
    return async () => {
      const { length } = (await testbed.request('GET', `/namespaces/${namespace}/dead-letters`)).items as unknown[];
      return { observed: `starts: ${starts}, dead letters: ${length}`, isMet: starts === 3 && length === 1 };
    };
  },
};

const proxyHandlesOptions: Scenario = {
  title: 'nginx responds to `OPTIONS` while the app is down for 45 s; 100 `at_most_once` runs',
  goal: 'at most 12 lost, no `OPTIONS`',
  async prepare(testbed, namespace) {
    const app = await testbed.startApp(failBetween(testbed, 15, 60), true);
    const seconds = range(100).map((at) => 15 + (at * 45) / 100);
    const runs = await testbed.createOneShots(namespace, [`${app.origin}/send`], seconds, AT_MOST_ONCE);
    return () => {
      const { observed, isMet } = evaluate(testbed.tally(app, runs), 12);
      const requests = app.countOptionsRequests();
      return { observed: `${observed}; \`OPTIONS\` requests: ${requests}`, isMet: isMet && requests === 0 };
    };
  },
};

const deploy = (hasHealthCheck: boolean, lostMax: number): Scenario => ({
  title: `one \`at_most_once\` run a second through a 502 deploy of 1 min${hasHealthCheck ? ', with a health check' : ''}`,
  goal: `at most ${lostMax} lost`,
  async prepare(testbed, namespace) {
    const app = await testbed.startApp(failBetween(testbed, 15, 75));
    const url = app.origin;
    if (hasHealthCheck) await testbed.request('PUT', '/targets', { url, health_check: `${url}/health` });
    const runs = await testbed.createOneShots(namespace, [`${url}/send`], range(100), AT_MOST_ONCE);
    const retryError = testbed
      .waitUntil(75.1)
      .then(() => testbed.request('POST', '/targets/retry', { url }))
      .then(() => null, String);
    return async () => {
      const { observed, isMet } = evaluate(testbed.tally(app, runs), lostMax);
      const error = await retryError;
      return error === null ? { observed, isMet } : { observed: `${observed}; ${error}`, isMet: false };
    };
  },
});

const sharedRateLimit = (failure: 'connection refused' | '502'): Scenario => ({
  title: `20 runs for a dead target (${failure}) share a rate limit of 2/m with a healthy run`,
  goal: `at most ${RATE_LIMITED_LATENESS_MS_MAX / SECOND_MS} s late`,
  async prepare(testbed, namespace) {
    const dueSecond = 35;
    const app = await testbed.startApp(() => 'succeed');
    const deadOrigin =
      failure === '502' ? (await testbed.startApp(() => 'fail')).origin : `http://127.0.0.1:${await reservePort()}`;
    const fields = { limit: namespace };
    await testbed.request('POST', '/cluster/set-limit', { name: namespace, rate: '2/m' });
    await testbed.createOneShots(namespace, Array(20).fill(`${deadOrigin}/send`), [0], fields);
    const runs = await testbed.createOneShots(namespace, [`${app.origin}/send`], [dueSecond], fields);
    return () => {
      const tally = testbed.tally(app, runs);
      if (tally.delivered === 0) return { observed: `more than ${END_SECOND - dueSecond} s late`, isMet: false };
      return evaluate(tally, 0, RATE_LIMITED_LATENESS_MS_MAX);
    };
  },
});

export const SCENARIOS: readonly Scenario[] = [
  failingTenants,
  hangingUrls(1),
  hangingUrls(20),
  poisonOrder('the same'),
  poisonOrder('another'),
  crashingJob,
  proxyHandlesOptions,
  deploy(false, 12),
  deploy(true, 2),
  sharedRateLimit('502'),
  // This scenario is last, so that no server of another one takes its closed port.
  sharedRateLimit('connection refused'),
];
