import type { Clock } from '../clock.ts';
import type { RaftCore } from '../raft/core.ts';
import { allMemberIds, featureLevelOf } from '../raft/membership.ts';
import type { MemberId } from '../raft/types.ts';
import { type RpcMessage, type SizedRpcMessage, toSizedRpcMessage } from '../rpc/messages.ts';
import { FEATURE_LEVELS } from '../tasks/entry-version.ts';
import type { ActorSnapshot, MemberActors } from '../trace/actor-snapshot.ts';
import type { ActorRegistry } from './actor-registry.ts';
import { ACTOR_RPC_TIMEOUT_MS } from './limits.ts';

interface MemberActorReaderOptions {
  readonly core: RaftCore;
  readonly clock: Clock;
  readonly registry: ActorRegistry;
  /** Returns the state of an attempt that this node is sending, or null. */
  readonly attemptStateOf: (key: string) => string | null;
  readonly send: (to: MemberId, message: SizedRpcMessage) => void;
}

type ActorMessage = Extract<RpcMessage, { readonly kind: 'actors-request' | 'actors-response' }>;

/** Reads the live actors of any member. It needs no leader, and does not enable tracing. */
export class MemberActorReader {
  readonly #options: MemberActorReaderOptions;
  readonly #pending = new Map<number, { readonly member: MemberId; resolve(result: MemberActors): void }>();
  #requestCount = 0;

  constructor(options: MemberActorReaderOptions) {
    this.#options = options;
  }

  /** Reads the member's own actors or, with `attemptKey`, only the actor of that attempt. */
  async read(nodeId: string, attemptKey: string | null): Promise<MemberActors> {
    const { core, clock, send } = this.#options;
    if (core.self.startsWith(`${nodeId}/`)) return { status: 'ok', actors: this.#readLocal(attemptKey) };
    const member = allMemberIds(core.configuration).find((id) => id.startsWith(`${nodeId}/`));
    if (member === undefined) return { status: 'unreachable' };
    // An older member would drop the request as malformed, and would appear to be unreachable.
    if (featureLevelOf(core.configuration) < FEATURE_LEVELS.actors) return { status: 'unsupported' };
    const requestId = ++this.#requestCount;
    return new Promise((resolvePromise) => {
      const timer = clock.setTimer(ACTOR_RPC_TIMEOUT_MS, () => resolve({ status: 'unreachable' }));
      const resolve = (result: MemberActors): void => {
        timer.cancel();
        this.#pending.delete(requestId);
        resolvePromise(result);
      };
      this.#pending.set(requestId, { member, resolve });
      send(member, toSizedRpcMessage({ kind: 'actors-request', requestId, attemptKey }));
    });
  }

  handleMessage(from: MemberId, message: ActorMessage): void {
    const { requestId } = message;
    if (message.kind === 'actors-request') {
      const actors = this.#readLocal(message.attemptKey);
      this.#options.send(from, toSizedRpcMessage({ kind: 'actors-response', requestId, actors }));
      return;
    }
    const pending = this.#pending.get(requestId);
    if (pending?.member === from) pending.resolve({ status: 'ok', actors: message.actors });
  }

  #readLocal(attemptKey: string | null): readonly ActorSnapshot[] {
    const { core, registry, attemptStateOf } = this.#options;
    if (attemptKey !== null) {
      const state = attemptStateOf(attemptKey);
      return state === null ? [] : [{ machine: 'attempt', state, isActive: true, context: {}, transitions: [] }];
    }
    const { value: state, context } = core.role;
    // The transitions of the role machine are in the trace history.
    return [
      { machine: 'raft-role', state, isActive: true, context: { ...context }, transitions: [] },
      ...registry.actors,
    ];
  }
}
