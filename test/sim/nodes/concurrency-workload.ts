import { createFairQueue } from '../../../src/node/delivery/http/fair-queue.ts';
import type { Sender } from '../../../src/node/delivery/http/sender.ts';
import type { CallbackRequest } from '../../../src/node/rpc/callback-request.ts';
import type { ClusterOperation } from '../../../src/tasks/cluster/operation.ts';
import type { CommandId } from '../../../src/tasks/decide/command.ts';
import { hasOpenAttempt } from '../../../src/tasks/execution.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { assertRule } from '../checks/rule.ts';
import type { NodeHost } from './node-process.ts';
import type { NodeWorld } from './node-world.ts';
import { buildCreateTask, type RandomActor, startRandomActor } from './random-actor.ts';

/**
 * Simulates tasks that saturate a target with a low concurrency, and checks invariants D1 and D2. Some of them have a
 * rate limit, so that the target can have two lasting senders.
 */

const ORIGIN = 'http://narrow.test';
const LIMIT = 'narrow';
const TASKS_MAX = 6;

interface HeldRequest {
  readonly host: NodeHost;
  readonly request: CallbackRequest;
  isOpen: boolean;
}

export class ConcurrencyWorkload {
  readonly counts = { narrowSent: 0, narrowQueued: 0, narrowShared: 0 };
  readonly #world: NodeWorld;
  readonly #actor: RandomActor;
  readonly #concurrency: number;
  readonly #held = new Set<HeldRequest>();
  /** The operations that have to be committed before the first task is created. */
  readonly #setup: ClusterOperation[];
  #requests = 0;
  #created = 0;

  constructor(world: NodeWorld, seed: number) {
    this.#world = world;
    this.#actor = startRandomActor(world, seed, 'narrow target', () => this.#act());
    this.#concurrency = this.#actor.random.pick([1, 2, 4]);
    this.#setup = [
      { type: 'set-limit', name: LIMIT, limit: { rate: { count: 10, perMs: 1_000 } } },
      { type: 'set-target', target: ORIGIN, concurrency: this.#concurrency },
    ];
    world.wrapSender = (host, sender) => this.#addLocalQueue(host, sender);
    const { onCommitted } = world;
    world.onCommitted = (event) => {
      onCommitted(event);
      if (event.type === 'LimitSet' && event.name === LIMIT && this.#setup.length === 2) this.#setup.shift();
      if (event.type === 'TargetSet' && event.target === ORIGIN) this.#setup.shift();
    };
  }

  stop(): void {
    this.#actor.stop();
  }

  #act(): void {
    const node = this.#world.leader?.process?.node;
    if (node === undefined || this.#created === TASKS_MAX) return;
    const fail = (error: unknown): void => {
      this.#world.violation ??= error;
    };
    const [operation] = this.#setup;
    if (operation !== undefined) {
      node.operate(operation, { by: LIMIT }, `${LIMIT}/${++this.#requests}` as CommandId).catch(fail);
      return;
    }
    this.#created += 1;
    const creation = buildCreateTask(`${LIMIT}${this.#created}`, '*/5 * * * * *', {
      callback: { url: `${ORIGIN}/`, method: 'POST', headers: {}, body: '0' },
      ...(this.#created % 3 === 0 && { limit: LIMIT }),
    });
    node.submit(creation, { by: LIMIT }).catch(fail);
  }

  /** Lets each process use the whole concurrency, with the queue of the production sender. */
  #addLocalQueue(host: NodeHost, sender: Sender): Sender {
    const queue = createFairQueue<() => void>({ inFlightMax: Infinity, perTargetMax: this.#concurrency });
    const queued = new Map<string, () => void>();
    const send: Sender['send'] = (request, mayStillSend, settled) => {
      if (!request.url.startsWith(ORIGIN)) return sender.send(request, mayStillSend, settled);
      const { key, limit } = request;
      const held: HeldRequest = { host, request, isOpen: false };
      const end: typeof settled = (outcome) => {
        this.#held.delete(held);
        settled(outcome);
      };
      const open = (): boolean => {
        held.isOpen = mayStillSend();
        this.counts.narrowSent += Number(held.isOpen);
        this.#world.check(() => this.#check());
        return held.isOpen;
      };
      const start = (): void => {
        queued.delete(key);
        sender.send(request, open, (outcome) => {
          queue.release(ORIGIN, limit);
          end(outcome);
          startNext();
        });
      };
      queued.set(key, () => {
        queued.delete(key);
        queue.remove(ORIGIN, key, limit);
        host.schedule(0, () => end({ kind: 'withheld', reason: 'may_not_send' }));
      });
      this.#held.add(held);
      queue.add(ORIGIN, key, start, limit);
      startNext();
      this.counts.narrowQueued += Number(queued.has(key));
      this.#world.check(() => this.#check());
    };
    const startNext = (): void => {
      for (let start = queue.take(); start !== null; start = queue.take()) start();
    };
    const withhold: Sender['withhold'] = (key) => (queued.get(key) ?? sender.withhold)(key);
    return Object.create(sender, { send: { value: send }, withhold: { value: withhold } });
  }

  #check(): void {
    for (const held of this.#held) if (!this.#hasClaim(held)) this.#held.delete(held);
    const all = [...this.#held];
    const isShared = new Set(all.map(({ host }) => host)).size > 1;
    this.counts.narrowShared += Number(isShared);
    const describe = (): string =>
      `the concurrency is ${this.#concurrency}, and ${all.map(({ host, request, isOpen }) => `${host.nodeId} ${isOpen ? 'sends' : 'queues'} ${request.key}`).join(', ')}`;
    assertRule(all.filter(({ isOpen }) => isOpen).length <= this.#concurrency, 'Exact Concurrency', describe);
    assertRule(!isShared || all.length <= this.#concurrency, 'One Local Queue', describe);
  }

  #hasClaim({ request }: HeldRequest): boolean {
    const [, run = 0, attempt] = request.key.split('/').map(Number);
    const execution = this.#world.committed.execution(request.taskId as TaskId, run);
    return hasOpenAttempt(execution) && execution.attempts.at(-1)?.number === attempt;
  }
}
