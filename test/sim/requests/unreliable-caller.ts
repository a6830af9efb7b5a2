import { type CopyOutcome, RequestCopies } from '../../../src/client/requests/request-id.ts';
import { sleep } from '../../../src/lib/base/clock.ts';
import type { Random } from '../../../src/sim/random.ts';
import { createTestServer, type TestResponse, type TestServer } from '../../api/http/test-server.ts';
import type { ClusterNode, MemoryCluster } from '../../harness/memory-cluster.ts';
import type { ManualClock } from '../year/manual-clock.ts';

export interface Call {
  readonly method: Parameters<TestServer['inject']>[0];
  readonly path: string;
  readonly json?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

const HEDGE_DELAY_MS = 3_000;
const BACKOFF_MS = 200;
export const LATE_MS_MAX = 35_000;

/**
 * Calls the HTTP API of a cluster as the SDKs do, with their code for request ids. A copy can wait in a stalled node for
 * half a minute before it is executed, and its response can be lost.
 */
export class UnreliableCaller {
  readonly counts = { calls: 0, retries: 0, lateCopies: 0 };
  /** The last response to each call that is still unanswered. */
  readonly pending = new Map<Call, string | undefined>();
  readonly #servers = new WeakMap<ClusterNode, TestServer>();
  readonly #cluster: MemoryCluster;
  readonly #clock: ManualClock;
  readonly #random: Random;
  readonly #sendsIds: boolean;

  constructor(cluster: MemoryCluster, clock: ManualClock, random: Random, sendsIds: boolean) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#random = random;
    this.#sendsIds = sendsIds;
  }

  /** Sends a copy every few seconds until one is answered. */
  async write(call: Call): Promise<TestResponse> {
    const copies = new RequestCopies(classify);
    const { promise: answered, resolve } = Promise.withResolvers<TestResponse>();
    let isAnswered = false;
    const sendCopy = async (ids: Readonly<Record<string, string>>): Promise<TestResponse | null> => {
      if ('xcron-request-retry' in ids) this.counts.retries += 1;
      await sleep(this.#clock, this.#drawDelayMs());
      if (isAnswered) this.counts.lateCopies += 1;
      const response = await this.#send({ ...call, headers: { ...call.headers, ...(this.#sendsIds ? ids : {}) } });
      if (!isAnswered) this.pending.set(call, response?.text);
      await sleep(this.#clock, this.#drawDelayMs());
      return this.#random.chance(0.15) ? null : response;
    };
    this.counts.calls += 1;
    while (!isAnswered) {
      const attempt = copies.send(sendCopy).then((response) => {
        if (response === null || response.status >= 500) return sleep(this.#clock, BACKOFF_MS);
        isAnswered = true;
        return resolve(response);
      });
      await Promise.race([answered, attempt, sleep(this.#clock, HEDGE_DELAY_MS)]);
    }
    this.pending.delete(call);
    return answered;
  }

  async read(path: string): Promise<TestResponse> {
    for (;;) {
      const response = await Promise.race([this.#send({ method: 'GET', path }), sleep(this.#clock, HEDGE_DELAY_MS)]);
      if (response != null && response.status < 500) return response;
      await sleep(this.#clock, BACKOFF_MS);
    }
  }

  /** The HTTP API shows limits only as a node has applied them, which can be out of date. */
  async readConcurrency(limit: string): Promise<number | null | undefined> {
    for (;;) {
      const leader = this.#cluster.leader();
      const read = await Promise.race([leader?.node.read('barrier'), sleep(this.#clock, HEDGE_DELAY_MS)]);
      if (read?.ok === true) return leader?.state.entities.meta().limits?.[limit]?.concurrency;
      await sleep(this.#clock, BACKOFF_MS);
    }
  }

  #drawDelayMs(): number {
    const random = this.#random;
    if (random.chance(0.75)) return random.between(0, 5);
    // Copies race with each other if one takes about as long as the delay before the next.
    return random.pick([HEDGE_DELAY_MS + random.between(-10, 30), random.between(HEDGE_DELAY_MS, LATE_MS_MAX)]);
  }

  async #send({ method, path, json, headers = {} }: Call): Promise<TestResponse | null> {
    const nodes = this.#cluster.nodes();
    if (nodes.length === 0) return null;
    const node = this.#random.pick(nodes);
    const server = this.#servers.get(node) ?? createTestServer({ node: node.node, clock: this.#clock });
    this.#servers.set(node, server);
    const response = await server.inject(method, path, { json, headers });
    if (response.status === 500) throw new Error(`${method} ${path}: ${server.log.join('')}`);
    return this.#cluster.nodes().includes(node) ? response : null;
  }
}

function classify(response: TestResponse | null): CopyOutcome {
  if (response === null || response.status === 504) return 'unknown';
  if (response.status === 503) return 'not-executed';
  return response.status < 300 ? 'succeeded' : 'refused';
}
