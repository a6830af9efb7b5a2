import type { Random } from '../../../src/sim/random.ts';
import type { ClusterOperation } from '../../../src/tasks/cluster/operation.ts';
import { assertRule } from '../checks/rule.ts';
import type { NodeHost } from './node-process.ts';
import type { NodeWorld } from './node-world.ts';
import { type RandomActor, startRandomActor } from './random-actor.ts';

/**
 * Simulates API clients that use cluster tokens while an admin creates and revokes them. Once a creation is
 * acknowledged, every node must accept the token or report that it cannot verify it. Once a revocation is acknowledged,
 * no node may accept it, whatever happened to that node.
 */

const TOKENS_MAX = 3;

interface Token {
  readonly name: string;
  readonly hash: string;
  /** `doubtful` while a revocation is in flight, and after one with an unknown outcome. */
  state: 'works' | 'doubtful' | 'revoked';
}

export class TokenWorkload {
  readonly counts = { tokensUsed: 0, tokensRevoked: 0 };
  readonly #world: NodeWorld;
  readonly #actor: RandomActor;
  readonly #random: Random;
  readonly #tokens: Token[] = [];
  #created = 0;

  constructor(world: NodeWorld, seed: number) {
    this.#world = world;
    this.#actor = startRandomActor(world, seed, 'tokens', () => this.#act());
    this.#random = this.#actor.random;
  }

  stop(): void {
    this.#actor.stop();
  }

  #act(): void {
    const running = this.#world.hosts.filter(({ process }) => process !== null);
    if (running.length === 0) return;
    const unrevoked = this.#tokens.filter(({ state }) => state !== 'revoked');
    const at = this.#random.pick(running);
    if (unrevoked.length < TOKENS_MAX && this.#random.chance(0.2)) this.#create(at);
    else if (unrevoked.length > 0 && this.#random.chance(0.1)) this.#revoke(at, this.#random.pick(unrevoked));
    // Use the newest tokens, which a node is most likely to have missed.
    for (const token of this.#tokens.slice(-TOKENS_MAX)) this.#use(this.#random.pick(running), token);
  }

  #create(host: NodeHost): void {
    this.#created += 1;
    const name = `t${this.#created}`;
    const hash = `hash of ${name}`;
    this.#submit(host, { type: 'create-token', name, hash, role: 'viewer' }, () => {
      this.#tokens.push({ name, hash, state: 'works' });
    });
  }

  #revoke(host: NodeHost, token: Token): void {
    token.state = 'doubtful';
    this.#submit(host, { type: 'revoke-token', name: token.name }, () => {
      token.state = 'revoked';
      this.counts.tokensRevoked += 1;
    });
  }

  #submit(host: NodeHost, operation: ClusterOperation, done: () => void): void {
    const { process, incarnation } = host;
    process?.node.operate(operation, { by: 'admin' }, null).then(
      ({ outcome }) => {
        if (incarnation !== host.incarnation) return;
        this.#world.note(host, `${operation.type} ${outcome}`, 0, 0, () => operation);
        if (outcome === 'done') done();
      },
      (error: unknown) => this.#fail(error),
    );
  }

  /** Checks a token on a node. A paused node receives the request only when it resumes. */
  #use(host: NodeHost, token: Token): void {
    const before = token.state;
    const { incarnation } = host;
    host.now(() => {
      const { process } = host;
      if (process === null || incarnation !== host.incarnation) return;
      Promise.resolve(process.node.tokens.check(token.hash)).then(
        ({ kind }) => {
          if (incarnation !== host.incarnation) return;
          this.counts.tokensUsed += 1;
          this.#world.check(() => {
            const isWrong =
              (before === 'revoked' && kind === 'good') ||
              (before === 'works' && token.state === 'works' && kind === 'unknown');
            assertRule(
              !isWrong,
              'Tokens Work Until They Are Revoked',
              () => `${host.nodeId} says that ${token.name} is ${kind}, after the acknowledgement that it is ${before}`,
            );
          });
        },
        (error: unknown) => this.#fail(error),
      );
    });
  }

  #fail(error: unknown): void {
    this.#world.check(() => {
      throw error;
    });
  }
}
