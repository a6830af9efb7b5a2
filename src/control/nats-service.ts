import { headers, type Msg, type NatsConnection } from 'nats';
import type { Clock, Timer } from '../clock.ts';
import type { SchedulerNode } from '../node/api.ts';
import { type NatsAccess, ReconnectingConnection } from '../node/members/nats-connecting.ts';
import { BELONGS_LOOK_MS, BELONGS_YET_LOOK_MS, OPERATIONS_IN_FLIGHT_MAX, OVERLOADED_RETRY_MS } from './limits.ts';
import { bodyBytesMax, type Endpoint, subjectsOf } from './micro-service.ts';
import { answerJson, readRequest } from './request.ts';
import { subjectOf, subjectOfAll, subjectOfNode } from './subjects.ts';
import {
  type ControlContext,
  type ControlErrorCode,
  failed,
  type HostControls,
  type Verb,
  type VerbOutcome,
} from './verb.ts';
import { VERBS } from './verbs.ts';

/**
 * Offers the operations of the cluster as a NATS micro service. Every node is an instance of it, so `nats micro ls`
 * shows the cluster. It uses its own connection, so that operations and consensus do not delay each other. If there is
 * no server, the node tries again and again. Operations on a single node also work without NATS.
 */
export interface NatsServiceOptions {
  readonly access: NatsAccess;
  readonly cluster: string;
  readonly nodeId: string;
  readonly version: string;
  readonly node: SchedulerNode;
  readonly host: HostControls;
  readonly rules: ControlContext['rules'];
  readonly clock: Clock;
  /**
   * False if everybody who reaches the NATS servers could send requests. Then only the reading operations are offered.
   */
  readonly offersAdmin: boolean;
  /** The HTTP status for an error code. It is sent in the header of an error message. */
  readonly statusOf: (code: ControlErrorCode) => number;
  readonly events: NatsServiceEvents;
}

export interface NatsServiceEvents {
  offered(): void;
  /** The operations are not available at the moment. It keeps trying. */
  withdrawn(why: string): void;
  /** An operation has ended. Called only for operations that change something. */
  operated(verb: string, outcome: VerbOutcome): void;
}

export interface NatsService {
  close(): Promise<void>;
}

const SERVICE_NAME = 'xcron';

export function offerOperations(options: NatsServiceOptions): NatsService {
  const { access, cluster, nodeId, version, node, host, rules, clock, offersAdmin, statusOf, events } = options;
  const verbs = VERBS.filter((verb) => verb.access === 'read' || offersAdmin);
  let offered: ReconnectingConnection | null = null;
  let connection: NatsConnection | null = null;
  let look: Timer;
  /** Operations that are being handled. */
  const atWork = new Set<Promise<VerbOutcome>>();

  async function run(verb: Verb, data: Uint8Array): Promise<VerbOutcome> {
    const request = readRequest(verb, data);
    if (!request.ok) return { ok: false, error: request.error };
    const outcome = await verb.run(request.value.input, {
      node,
      asked: { by: 'nats' },
      requestId: request.value.requestId,
      host,
      rules,
    });
    if (verb.access === 'admin') events.operated(verb.name, outcome);
    return outcome;
  }

  async function outcomeOf(verb: Verb | undefined, data: Uint8Array): Promise<VerbOutcome> {
    if (verb === undefined) {
      return failed('validation_failed', `no such verb; available are ${verbs.map(({ name }) => name).join(', ')}`);
    }
    if (atWork.size >= OPERATIONS_IN_FLIGHT_MAX) {
      const detail = `${atWork.size} operations are in progress on this node`;
      return { ok: false, error: { code: 'overloaded', detail, retryAfterMs: OVERLOADED_RETRY_MS } };
    }
    const running = run(verb, data).catch((error: unknown) =>
      failed('outcome_unknown', `it ended with an error: ${error instanceof Error ? error.message : 'unknown'}`),
    );
    atWork.add(running);
    return running.finally(() => atWork.delete(running));
  }

  /** Returns the error code that was sent, or null. */
  async function answer(verb: Verb | undefined, message: Msg): Promise<string | null> {
    let outcome = await outcomeOf(verb, message.data);
    // Nobody waits for an answer, or the connection was lost in the meantime.
    if (!message.reply || connection === null || connection.isClosed()) return null;
    let told = new TextEncoder().encode(answerJson(nodeId, outcome));
    const bytesMax = bodyBytesMax(connection);
    if (told.length > bytesMax) {
      const detail = `the answer has ${told.length} bytes, but these NATS servers allow only ${bytesMax} in a message: ask for less, or use HTTP`;
      outcome = failed('validation_failed', detail);
      told = new TextEncoder().encode(answerJson(nodeId, outcome));
    }
    if (outcome.ok) message.respond(told);
    else {
      const about = headers();
      about.set('Nats-Service-Error-Code', String(statusOf(outcome.error.code)));
      about.set('Nats-Service-Error', outcome.error.code);
      message.respond(told, { headers: about });
    }
    return outcome.ok ? null : outcome.error.code;
  }

  /**
   * A node that is looking for a cluster, or was removed from it, must not offer operations. Otherwise a request
   * for any node could end up there.
   */
  function belongs(): boolean {
    const { nodeId: self, role, members } = node.status();
    return role !== 'removed' && members.some((member) => member.nodeId === self);
  }

  function lookAgain(): void {
    if (belongs()) offered ??= offer();
    else if (offered !== null) {
      void offered.close();
      offered = null;
      events.withdrawn('this node belongs to no cluster');
    }
    look = clock.setTimer(offered === null ? BELONGS_YET_LOOK_MS : BELONGS_LOOK_MS, lookAgain);
  }

  function offer(): ReconnectingConnection {
    const service = {
      name: SERVICE_NAME,
      version,
      description: `cluster ${cluster}: a scheduler of HTTP callbacks`,
      metadata: { cluster, node_id: nodeId },
      endpoints: endpoints(),
      // The metadata of a service cannot change after it is registered, so changing values are part of the statistics.
      data: () => statisticsOf(node),
    };
    return new ReconnectingConnection({
      access,
      name: `xcron ${cluster} ${nodeId} operations`,
      clock,
      subscriptions: subjectsOf(service, clock),
      connected(now) {
        connection = now;
        events.offered();
      },
      disconnected: events.withdrawn,
      refused: (what) => events.withdrawn(`the NATS server does not permit ${what}`),
      permitted: () => events.offered(),
    });
  }

  function endpoints(): readonly Endpoint[] {
    const named = (message: Msg, from: readonly Verb[]): Verb | undefined =>
      from.find(({ name }) => name === message.subject.slice(message.subject.lastIndexOf('.') + 1));
    const ofAny = verbs.map((verb) => ({
      name: verb.name,
      subject: subjectOf(cluster, verb),
      queue: 'q',
      metadata: { about: verb.about, access: verb.access, summary: verb.summary },
      answer: (message: Msg) => answer(verb, message),
    }));
    const kinds = offersAdmin ? (['read', 'admin'] as const) : (['read'] as const);
    const ofNodes = kinds.flatMap((kind) => {
      const ofKind = verbs.filter((verb) => verb.access === kind);
      // Operations that change the whole cluster are not sent to every node at once.
      const ofEach = kind === 'read' ? ofKind : ofKind.filter(({ about }) => about === 'node');
      // Each node has its own queue. With a common queue, only one node would answer.
      return [
        {
          name: `${kind}-node`,
          subject: subjectOfNode(cluster, kind, nodeId),
          queue: nodeId,
          answer: (message: Msg) => answer(named(message, ofKind), message),
        },
        {
          name: `${kind}-all`,
          subject: subjectOfAll(cluster, kind),
          queue: nodeId,
          answer: (message: Msg) => answer(named(message, ofEach), message),
        },
      ];
    });
    return [...ofAny, ...ofNodes];
  }

  lookAgain();
  return {
    async close() {
      look.cancel();
      await offered?.stopListening();
      // Operations in progress still get their answer. Each has its own deadline.
      await Promise.all(atWork);
      await offered?.close();
    },
  };
}

function statisticsOf(node: SchedulerNode): Readonly<Record<string, unknown>> {
  const { nodeId, role, term, leaderId, commitIndex, appliedIndex, schedulingPaused } = node.status();
  const { ready, state } = node.health();
  return {
    node_id: nodeId,
    role,
    term,
    leader_id: leaderId,
    commit_index: commitIndex,
    applied_index: appliedIndex,
    ready,
    state,
    scheduling: schedulingPaused ? 'paused' : 'running',
  };
}
