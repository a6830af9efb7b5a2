import { createRandom, type Random } from '../../../src/sim/random.ts';
import { createManualClock, type ManualClock } from '../year/manual-clock.ts';
import { EditedCluster } from './edited-cluster.ts';

/**
 * Checks J7 on production nodes behind their HTTP API. A call replaces a running job, its owner cancels or skips that
 * follow-up at the worst moment, and the job's attempt ends without a result. The job must restart with its own payload
 * or become a dead letter, and the removed payload must never run.
 */

const EPISODES = 24;
const APP = 'shop';
const POLL_PATH = `/v1/receivers/${APP}/poll`;
const LEASE_MS = 3_000;
/** Above the size up to which a task keeps a replaced payload. */
const LARGE_PAYLOAD_CHARS = 5_000;
/** Longer than a lease, and than any delay before a restart. */
const SETTLE_ROUNDS = 8;

/** What the worker's poll says about its lease. An expired lease needs no poll. */
const ENDINGS = {
  interrupted: (lease: string) => ({ results: [{ lease, status: 500, interrupted: true }] }),
  snoozed: (lease: string) => ({ results: [{ lease, status: 503, deferred: true, retry_after_ms: 1_000 }] }),
  rejected: (lease: string) => ({ results: [{ lease, status: 422, deferred: true }] }),
  returned: (lease: string) => ({ released: [lease] }),
  failed: (lease: string) => ({ results: [{ lease, status: 500 }] }),
  expired: () => ({}),
} as const;

interface Episode {
  readonly job: string;
  readonly ending: keyof typeof ENDINGS;
  /** A racing cancellation is in flight together with the end of the attempt. */
  readonly removal: 'cancel' | 'racing cancel' | 'skip' | 'none';
  readonly isLarge: boolean;
  readonly delivery: 'at_least_once' | 'at_most_once';
  readonly hasCrash: boolean;
}

interface PolledJob {
  readonly lease: string;
  readonly body: string;
}

export interface FollowUpsReport {
  readonly violations: readonly string[];
  readonly counts: Readonly<Record<'restarts of replaced runs' | 'dead letters of replaced runs', number>>;
}

export const simulateFollowUps = (seed: number): Promise<FollowUpsReport> => new FollowUpSimulation(seed).run();

class FollowUpSimulation {
  readonly #random: Random;
  readonly #clock: ManualClock = createManualClock(Date.UTC(2027, 0, 1));
  readonly #nodeIds: readonly string[];
  readonly #cluster: EditedCluster;
  readonly #counts = { 'restarts of replaced runs': 0, 'dead letters of replaced runs': 0 };
  #polls = 0;

  constructor(seed: number) {
    this.#random = createRandom(seed, 'follow-ups');
    this.#nodeIds = seed % 2 === 0 ? ['n1', 'n2', 'n3'] : ['n1'];
    this.#cluster = new EditedCluster(seed, this.#nodeIds, this.#clock, { statusOf: () => 200, latencyMsOf: () => 0 });
  }

  async run(): Promise<FollowUpsReport> {
    const random = this.#random;
    const violations: string[] = [];
    await this.#connect();
    for (let number = 0; number < EPISODES; number += 1) {
      const episode: Episode = {
        job: `job${number}`,
        ending: random.pick(Object.keys(ENDINGS) as Episode['ending'][]),
        removal: random.pick(['cancel', 'cancel', 'racing cancel', 'racing cancel', 'skip', 'none']),
        isLarge: random.chance(0.3),
        delivery: random.chance(0.15) ? 'at_most_once' : 'at_least_once',
        hasCrash: random.chance(0.15),
      };
      const violation = await this.#play(episode);
      if (violation !== null) violations.push(`J7: ${violation}: ${JSON.stringify(episode)}`);
    }
    this.#cluster.kill(this.#nodeIds);
    await this.#clock.advance(0);
    return { violations: [...this.#cluster.errors, ...violations], counts: this.#counts };
  }

  async #connect(): Promise<void> {
    await this.#cluster.waitForLeader();
    await this.#clock.advance(1_000);
    this.#cluster.connect(this.#random.pick(this.#nodeIds));
  }

  /** Returns the violation, if there is one. */
  async #play(episode: Episode): Promise<string | null> {
    const cluster = this.#cluster;
    const { job, ending, removal, delivery } = episode;
    const taskPath = `/v1/tasks/${await this.#enqueue(episode, 'first')}`;
    const [started] = await this.#poll(job, { take: 1, wait_ms: 5_000 });
    if (started === undefined) return 'the job has not started';
    await this.#enqueue(episode, 'second');
    const cancel = () => cluster.request('POST', '/v1/tasks/bulk/cancel', { filter: { app: APP, job, queued: true } });
    const end = () => this.#poll(job, ENDINGS[ending](started.lease));
    if (removal === 'cancel') await cancel();
    if (removal === 'skip') await cluster.request('POST', `${taskPath}/skip`);
    if (removal === 'racing cancel') await cluster.race(cancel, end, this.#random.between(0, 4));
    else {
      if (episode.hasCrash) await this.#crashLeader();
      await end();
    }
    const payloads = await this.#finishJobs(job);
    if (removal === 'none') return payloads.join() === 'second' ? null : `the follow-up is followed by [${payloads}]`;
    const run = await cluster.request<{ state: string }>('GET', `${taskPath}/executions/1`);
    if (run?.state === 'failed' && (await cluster.request('POST', `${taskPath}/executions/1/retry`)) !== null)
      if ((await this.#finishJobs(job)).includes('second')) return 'a dead letter runs with the removed payload';
    if (payloads.includes('second')) return 'the removed payload runs';
    const mayHaveWorked = ending === 'interrupted' || ending === 'expired' || ending === 'failed';
    if (delivery === 'at_most_once' && mayHaveWorked && payloads.length > 0) return 'the job runs twice';
    if (run?.state === 'succeeded') this.#counts['restarts of replaced runs'] += 1;
    else if (run?.state === 'failed' || run?.state === 'unknown') this.#counts['dead letters of replaced runs'] += 1;
    else {
      // If the attempt ended first, the job was queued, and the cancellation has reported it as such.
      const task = await cluster.request<{ state: string }>('GET', taskPath);
      if (removal !== 'racing cancel' || task?.state !== 'cancelled') return `the started run is ${run?.state}`;
    }
    return null;
  }

  async #enqueue({ job, isLarge, delivery }: Episode, name: string): Promise<string | undefined> {
    const data = { name, padding: 'x'.repeat(isLarge ? LARGE_PAYLOAD_CHARS : 0) };
    const call = { app: APP, job, key: 'cart', data, options: { delivery, timeout: `${LEASE_MS}ms` } };
    const response = await this.#cluster.request<{ items: { id: string }[] }>('POST', '/v1/jobs', { jobs: [call] });
    return response?.items[0]?.id;
  }

  async #poll(job: string, fields: object): Promise<readonly PolledJob[]> {
    this.#polls += 1;
    const poll = { id: `poll-${this.#polls}`, jobs: [job], take: 0, wait_ms: 0, ...fields };
    return (await this.#cluster.request<{ jobs: PolledJob[] }>('POST', POLL_PATH, poll))?.jobs ?? [];
  }

  /** Runs the jobs that are offered from now on, and returns the names of their payloads. */
  async #finishJobs(job: string): Promise<readonly string[]> {
    const names: string[] = [];
    for (let round = 0; round < SETTLE_ROUNDS; round += 1) {
      await this.#clock.advance(1_000);
      for (const { lease, body } of await this.#poll(job, { take: 1, wait_ms: 20 })) {
        names.push(body.includes('"second"') ? 'second' : 'first');
        await this.#poll(job, { results: [{ lease, status: 204 }] });
      }
    }
    return names;
  }

  async #crashLeader(): Promise<void> {
    const leaderId = await this.#cluster.waitForLeader();
    this.#cluster.kill([leaderId]);
    await this.#clock.advance(500);
    this.#cluster.restart([leaderId]);
    await this.#connect();
  }
}
