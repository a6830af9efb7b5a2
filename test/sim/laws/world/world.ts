/**
 * A world is one production node with its HTTP API, its sender and its targets, in virtual time and on the memory store.
 * An idle node has several turns a second, so a world skips to the node's next wake-up. That makes a simulated week cost
 * a fraction of a second.
 */
import assert from 'node:assert/strict';
import { createSender } from '../../../../src/node/delivery/http/http-sender.ts';
import { scaleSenderLimits } from '../../../../src/node/delivery/http/limits.ts';
import { DEFAULT_LOOK_AHEAD_MS } from '../../../../src/node/scheduler/limits.ts';
import { createTestServer, type TestServer } from '../../../api/http/test-server.ts';
import {
  type ClusterNode,
  type MemoryCluster,
  type SenderDeps,
  startMemoryCluster,
} from '../../../harness/memory-cluster.ts';
import { createLoopbackGuard } from '../../../node/delivery/http/sender-fixture.ts';
import { type Method, type Reply, toTimestamp } from './api.ts';
import { HttpTargets } from './http-targets.ts';
import { type Headers, type TargetHost, Targets } from './targets.ts';
import { VirtualClock } from './virtual-clock.ts';
import { Worker } from './worker.ts';

/** No time is skipped for this long after a write or an event of a target, nor this long before a wake-up. */
const AFTER_ACTIVITY_MS = 260;
const BEFORE_WAKE_UP_MS = DEFAULT_LOOK_AHEAD_MS + 130;
/** The leader's services follow up on a write within this time, without naming a wake-up. */
const FOLLOW_UP_MS = 1_500;
/** The node's periodic work runs at least this often: leases while a request is in flight, and otherwise retention. */
const IN_FLIGHT_STRIDE_MS = 12_000;
const IDLE_STRIDE_MS = 6 * 3_600_000;
/** A timer with a longer delay is a deadline, such as the timeout of a request. */
const POLLING_TIMER_MAX_MS = 1_000;
/** A request that needs no time is answered within this many drains. */
const DRAINS_PER_REQUEST = 8;
const STEPS_MAX = 12_000;
const MAX_IN_FLIGHT = 4_096;
const NODE_ID = 'n1';
const SECRETS = { read: () => ({ ok: true as const, value: [`whsec_${'A'.repeat(32)}`] }) };
const NAMESPACED_PATH = /^\/v1\/(?=tasks|calendars|dead-letters|report|missed|receivers)/;

/** The history keeps the node so busy that the case is not worth its time. */
export class TooExpensiveError extends Error {}

interface WorldOptions {
  readonly startMs: number;
  readonly hasWorker: boolean;
  /** If set, every request is for this namespace. */
  readonly namespace: string | undefined;
}

export class World implements TargetHost {
  readonly clock: VirtualClock;
  /** When the node was started, each time. */
  readonly startsMs: number[] = [];
  readonly targets = new Targets(this);
  readonly #httpTargets = new HttpTargets(this, this.targets);
  readonly worker: Worker | null;
  readonly #namespace: string | undefined;
  readonly #cluster: MemoryCluster;
  #server: TestServer | null = null;
  #activeAtMs = 0;
  #seenIndex = 0;
  #steps = 0;

  constructor({ startMs, hasWorker, namespace }: WorldOptions) {
    this.clock = new VirtualClock(startMs);
    this.worker = hasWorker ? new Worker(this, this.targets) : null;
    this.#namespace = namespace;
    this.#cluster = startMemoryCluster([NODE_ID], this.clock, DEFAULT_LOOK_AHEAD_MS, undefined, undefined, {
      // Two worlds must agree on every backoff, however many numbers each has drawn.
      random: () => 0.5,
      maxInFlight: MAX_IN_FLIGHT,
      settingsOf: () => ({ hasTestClock: true }),
      createSender: (_, deps) => this.#createSender(deps),
    });
  }

  get nowMs(): number {
    return this.clock.nowMs();
  }

  /** Grows with every write. */
  get appliedIndex(): number {
    return this.#member?.state.appliedIndex ?? 0;
  }

  get #member(): ClusterNode | undefined {
    return this.#cluster.nodes()[0];
  }

  async start(): Promise<void> {
    this.startsMs.push(this.nowMs);
    const { node } = this.#member ?? this.#cluster.restart(NODE_ID);
    while (this.#cluster.leader() === undefined) await this.#step();
    this.#server = createTestServer({ node, clock: this.clock, token: null });
    await this.ask('GET', '/livez');
    this.worker?.connect();
  }

  /** Kills the node, which keeps its disk. */
  async kill(): Promise<void> {
    // A real node flushes its state within seconds. Unflushed, the next start would replay days of claims as new ones.
    await this.#member?.state.flush();
    this.#member?.kill();
    this.#server = null;
    this.#httpTargets.disconnect();
    this.worker?.disconnect();
  }

  async hasAttemptInFlight(): Promise<boolean> {
    const claims = (await this.#member?.state.openClaims(null, 1)) ?? [];
    return claims.length > 0;
  }

  after(delayMs: number, run: () => void): void {
    this.clock.after(delayMs, () => {
      this.#markActive();
      run();
    });
  }

  /** Sends a request, which is answered as time passes. */
  send(method: Method, path: string, body?: object, headers: Headers = {}): Promise<Reply> | null {
    const namespace = this.#namespace;
    if (this.#server === null) return null;
    if (namespace === undefined) return this.#server.inject(method, path, { json: body, headers });
    // The operations on a job type take their namespace in the body.
    const json = path.endsWith('-jobs') ? { ...body, namespace } : body;
    return this.#server.inject(method, path.replace(NAMESPACED_PATH, `$&namespaces/${namespace}/`), { json, headers });
  }

  /** Sends a request, and runs the node until it has responded. */
  async ask<Body>(method: Method, path: string, body?: object, headers?: Headers): Promise<Reply<Body>> {
    let isAnswered = false;
    const pending = (this.send(method, path, body, headers) ?? assert.fail('the node is down')).finally(() => {
      isAnswered = true;
    });
    for (let drains = 0; !isAnswered; drains += 1) await (drains < DRAINS_PER_REQUEST ? this.#drain() : this.#step());
    const reply = await pending;
    assert.ok(reply.status < 500, `${method} ${path} is a server error: ${reply.text}`);
    return reply as Reply<Body>;
  }

  async passUntil(untilMs: number): Promise<void> {
    while (this.nowMs < untilMs) {
      await this.#drain();
      const idleUntilMs = await this.#findEndOfIdleTime(untilMs);
      if (idleUntilMs > this.nowMs) await this.clock.moveTo(idleUntilMs);
      await this.#step(untilMs);
      assert.deepEqual(this.#cluster.failures, []);
    }
  }

  async #findEndOfIdleTime(untilMs: number): Promise<number> {
    const { nowMs } = this;
    if (this.#member === undefined) return untilMs;
    if (nowMs - this.#activeAtMs <= AFTER_ACTIVITY_MS) return nowMs;

    const isInFlight = await this.hasAttemptInFlight();
    const strideMs = isInFlight ? IN_FLIGHT_STRIDE_MS : IDLE_STRIDE_MS;
    const endsMs = [untilMs - BEFORE_WAKE_UP_MS, this.clock.nextEventAtMs, nowMs - (nowMs % strideMs) + strideMs];
    if (nowMs < this.#activeAtMs + FOLLOW_UP_MS) endsMs.push(this.#activeAtMs + FOLLOW_UP_MS);
    if (isInFlight) endsMs.push(this.clock.findNextTimerAtMs(nowMs + POLLING_TIMER_MAX_MS));
    const endMs = Math.min(...endsMs);

    const wakeUpAtMs = await this.#member.node.findNextWakeUp(endMs + BEFORE_WAKE_UP_MS);
    if (wakeUpAtMs === null) return endMs;
    // Once the node has claimed a run early, it no longer names the run's due time.
    if (wakeUpAtMs - BEFORE_WAKE_UP_MS <= nowMs) this.#markActive(wakeUpAtMs);
    return wakeUpAtMs - BEFORE_WAKE_UP_MS;
  }

  /** Moves to the next timer or event. */
  async #step(untilMs = Number.POSITIVE_INFINITY): Promise<void> {
    this.#steps += 1;
    if (this.#steps > STEPS_MAX) throw new TooExpensiveError(`over ${STEPS_MAX} steps at ${toTimestamp(this.nowMs)}`);
    await this.#drain();
    await this.clock.moveTo(Math.min(untilMs, this.clock.nextEventAtMs, this.clock.findNextTimerAtMs()));
    await this.#drain();
  }

  async #drain(): Promise<void> {
    await this.clock.drain();
    if (this.appliedIndex !== this.#seenIndex) this.#markActive();
    this.#seenIndex = this.appliedIndex;
  }

  #markActive(atMs = this.nowMs): void {
    this.#activeAtMs = Math.max(this.#activeAtMs, atMs);
  }

  #createSender(deps: SenderDeps) {
    const sender = createSender({
      ...deps,
      limits: scaleSenderLimits(MAX_IN_FLIGHT),
      userAgent: 'xcron',
      guard: createLoopbackGuard(),
      secrets: SECRETS,
      pools: this.#httpTargets.createPools(),
    });
    // The sender's own probe would open a real socket.
    return Object.assign(sender, { connect: this.#httpTargets.probe });
  }
}
