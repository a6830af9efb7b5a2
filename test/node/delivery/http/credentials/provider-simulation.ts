import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Clock } from '../../../../../src/lib/base/clock.ts';
import { getRetryState } from '../../../../../src/node/delivery/dispatcher.ts';
import type { CallbackOutcome } from '../../../../../src/node/delivery/http/callback.ts';
import type { OAuthClient } from '../../../../../src/node/delivery/http/credentials/callback-credentials.ts';
import { wrapSender } from '../../../../../src/node/delivery/http/credentials/credential-sender.ts';
import type { OutgoingRequest, Sender } from '../../../../../src/node/delivery/http/sender.ts';
import { formatSecretReference } from '../../../../../src/tasks/callbacks/redact-secrets.ts';
import type { Execution } from '../../../../../src/tasks/execution.ts';
import type { AttemptOutcome } from '../../../../../src/tasks/runs/outcome.ts';
import type { Task } from '../../../../../src/tasks/task.ts';
import { LONG_TICK_MS, SchedulerSimulator } from '../../../../support/scheduler-simulator.ts';
import { createCallbackRequest } from '../sender-fixture.ts';

export interface Provider {
  readonly lifetimeMs: number;
  readonly delayMs: number;
  /** Returns its current token until that expires. */
  readonly repeats: boolean;
  readonly round: (seconds: number) => number;
  readonly isDown: (atMs: number) => boolean;
  readonly failure: number | 'connect_refused' | 'headers_timeout';
}

const CLIENT: OAuthClient = {
  name: 'app',
  origins: ['http://app.test'],
  namespaces: null,
  tokenUrl: 'https://login.test/token',
  clientId: 'xcron',
  clientSecret: 'client-secret',
  clientAuth: 'basic',
  params: {},
};
const HEADERS = { authorization: `Bearer ${formatSecretReference('app')}` };
const LOOK_AHEAD_MS = 500;

/** Runs the scheduler and the credential senders of two nodes in virtual time. Only the HTTP exchanges are modelled. */
export class ProviderSimulation {
  readonly world: SchedulerSimulator;
  readonly received: { readonly executionId: string; readonly status: number }[] = [];
  tokenRequests = 0;
  readonly #provider: Provider;
  readonly #senders: ReadonlyMap<string, Sender>;
  /** A token's value is the time of its expiry. */
  #expiresAtMs = 0;
  #hasPromises = false;

  constructor(seed: number, provider: Provider) {
    this.#provider = provider;
    this.world = new SchedulerSimulator({
      seed,
      nodes: 2,
      tickMs: LONG_TICK_MS,
      respond: () => 200,
      deliver: (...attempt) => this.#deliver(...attempt),
    });
    this.#senders = new Map(['n0', 'n1'].map((nodeId) => [nodeId, this.#createSender()]));
  }

  async advance(ms: number): Promise<void> {
    const untilMs = this.world.passedMs + ms;
    while (this.world.passedMs < untilMs) {
      this.world.step();
      if (this.#hasPromises) await nextTurn();
      this.#hasPromises = false;
    }
  }

  #after(delayMs: number, run: () => void) {
    let isCancelled = false;
    this.world.at(delayMs, () => {
      this.#hasPromises = true;
      if (!isCancelled) run();
    });
    return {
      cancel() {
        isCancelled = true;
      },
    };
  }

  #createSender(): Sender {
    const clock: Clock = {
      nowMs: () => this.world.wallMs,
      monotonicMs: () => this.world.passedMs,
      setTimer: (delayMs, run) => this.#after(delayMs, run),
      nextTurn: (run) => this.#after(0, run),
    };
    const target = {
      send: (request, maySend, settled) => {
        const outcome = this.#callTarget(request, maySend);
        this.#after(20, () => settled(outcome));
      },
    } as Sender;
    const login = {
      send: (request, _, settled) => {
        const outcome = this.#callProvider(request);
        const hangs = outcome.kind === 'error' && outcome.error === 'headers_timeout';
        this.#after(hangs ? request.timeoutMs : this.#provider.delayMs, () => settled(outcome));
      },
    } as Sender;
    const current = { oauth2: new Map([['app', CLIENT]]), certificates: new Map() };
    return wrapSender(target, login, { current }, { clock });
  }

  #deliver(task: Task, execution: Execution, report: (outcome: AttemptOutcome) => void): void {
    const sender = this.#senders.get(execution.attempts.at(-1)?.nodeId ?? '') ?? assert.fail('no sender');
    const request = {
      ...createCallbackRequest(task.definition.callback.url, { headers: HEADERS }),
      executionId: execution.executionId,
      atMostOnce: task.definition.delivery === 'at_most_once',
      retryState: getRetryState(task, execution),
    };
    const onOutcome = (outcome: CallbackOutcome): void => {
      assert.ok(outcome.kind === 'response' || outcome.kind === 'error');
      report(outcome);
    };
    sender.tokens?.prefetch(request, undefined);
    this.#after(execution.attempts.length === 1 ? LOOK_AHEAD_MS : 0, () => sender.send(request, () => true, onOutcome));
  }

  #callTarget({ readToken, executionId }: OutgoingRequest, maySend: () => boolean): CallbackOutcome {
    const status = this.world.passedMs < Number(readToken?.().values[0]) ? 200 : 401;
    if (!maySend()) return { kind: 'withheld', reason: 'may_not_send' };
    this.received.push({ executionId, status });
    return this.#outcomeOf(status);
  }

  #callProvider({ onData, timeoutMs }: OutgoingRequest): CallbackOutcome {
    const { lifetimeMs, delayMs, repeats, round, isDown, failure } = this.#provider;
    this.tokenRequests += 1;
    if (isDown(this.world.passedMs)) return this.#outcomeOf(failure);
    if (delayMs >= timeoutMs) return this.#outcomeOf('headers_timeout');
    const atMs = this.world.passedMs + this.world.random.next() * delayMs;
    if (!repeats || atMs >= this.#expiresAtMs) this.#expiresAtMs = atMs + lifetimeMs;
    const body = { access_token: String(this.#expiresAtMs), expires_in: round((this.#expiresAtMs - atMs) / 1_000) };
    onData?.(Buffer.from(JSON.stringify(body)));
    return this.#outcomeOf(200);
  }

  #outcomeOf(result: Provider['failure']): CallbackOutcome {
    const times = { startedAtMs: this.world.wallMs, endedAtMs: this.world.wallMs };
    return typeof result === 'number'
      ? { kind: 'response', status: result, retryAfterMs: null, excerpt: null, ...times }
      : { kind: 'error', error: result, detail: 'no response', sent: false, ...times };
  }
}
