import { Type } from 'typebox';
import { formatAttemptKey } from '../../../../node/delivery/in-flight-attempts.ts';
import { hasOpenAttempt } from '../../../../tasks/execution.ts';
import type { ActorContext, MemberActors } from '../../../../trace/actor-snapshot.ts';
import { enumSchema, nullable, timestampSchema } from '../../../admin/schema-builders.ts';
import { type BodyOf, jsonResponse } from '../../responses/checked-json.ts';
import { toTimestamp } from '../../responses/task-json.ts';
import { defineRoute } from '../../route.ts';
import { findRequestedRun } from '../runs/executions.ts';

/** Routes for the state machine actors that exist only in the memory of a node. */

const NODES_MAX = 64;

const transitionSchema = Type.Object({
  at: timestampSchema('When the transition occurred.'),
  event: Type.String({ description: 'The event that caused it.' }),
  from: nullable('string', 'The previous state. Null if the actor started with this transition.'),
  to: Type.String({ description: 'The new state.' }),
});

const actorSchema = Type.Object({
  machine: Type.String({ description: 'The name of the state machine.' }),
  state: Type.String({ description: 'The current state.' }),
  active: Type.Boolean({ description: 'False once the actor has reached a final state.' }),
  context: Type.Unsafe<ActorContext>({
    type: 'object',
    description:
      'The context of the actor. For an `attempt`, `rate_limit` names the limit that delays it on its sender. In flight, it has `running_ms`, `timeout_ms` and `extensible`.',
  }),
  transitions: Type.Array(transitionSchema, {
    description: 'The newest transitions, oldest first. Empty for `raft-role` and `attempt`, which are in the trace.',
  }),
});

const memberSchema = Type.Object({
  node_id: Type.String({ description: 'The id of the member.' }),
  status: enumSchema(['ok', 'unreachable'], '`unreachable`: the member did not respond in time.'),
  actors: Type.Array(actorSchema, {
    description:
      'The newest actor of each machine that has run in this process. For an unreachable member, this is its last report if it was shutting down, and otherwise empty.',
  }),
});

const memberListSchema = Type.Object({
  items: Type.Array(memberSchema, { description: 'One entry per queried member.' }),
});

const toMemberJson = (nodeId: string, member: MemberActors): BodyOf<typeof memberSchema> => ({
  node_id: nodeId,
  status: member.status,
  actors: (member.actors ?? []).map(({ machine, state, isActive, context, transitions }) => ({
    machine,
    state,
    active: isActive,
    context,
    transitions: transitions.map(({ atMs, event, from, to }) => ({ at: toTimestamp(atMs), event, from, to })),
  })),
});

const listNodeActors = defineRoute({
  id: 'listNodeActors',
  method: 'GET',
  path: '/v1/debug/actors',
  summary: 'Read the current state of the Raft role and of the lifecycle machines of every member',
  success: { status: 200, description: 'The actors of each member.', schema: memberListSchema },
  errors: [],
  async handle(_request, { node }) {
    const { nodeId, members } = node.status();
    const nodeIds = [...new Set([nodeId, ...members.map((member) => member.nodeId)])].slice(0, NODES_MAX).sort();
    const items = await Promise.all(
      nodeIds.map(async (id) => toMemberJson(id, await node.view('actors', { nodeId: id, attemptKey: null }))),
    );
    return jsonResponse(memberListSchema, { items });
  },
});

const readAttemptActor = defineRoute({
  id: 'readAttemptActor',
  method: 'GET',
  path: '/v1/debug/actors/{task_id}/{run}',
  summary: 'Read the current state of the attempt that a run has in flight, from the member that sends it',
  success: {
    status: 200,
    description: 'The member that has claimed the open attempt. `items` is empty if the run has no open attempt.',
    schema: memberListSchema,
  },
  errors: ['execution_not_found'],
  async handle(request, context) {
    const execution = await findRequestedRun(request, context, 'stale');
    if ('failed' in execution) return execution;
    const attempt = hasOpenAttempt(execution) ? execution.attempts.at(-1) : undefined;
    if (attempt === undefined) return jsonResponse(memberListSchema, { items: [] });
    const { nodeId } = attempt;
    const attemptKey = formatAttemptKey({ taskId: execution.taskId, run: execution.run, attempt: attempt.number });
    const actors = await context.node.view('actors', { nodeId, attemptKey });
    return jsonResponse(memberListSchema, { items: [toMemberJson(nodeId, actors)] });
  },
});

export const actorRoutes = [listNodeActors, readAttemptActor];
