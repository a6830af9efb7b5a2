import { unreachable } from '../../lib/base/invariant.ts';
import type { EntityStore } from '../entities.ts';
import type { EventContext, EventsByType, Handlers } from './handler.ts';
import { attemptHandlers } from './handlers/attempts.ts';
import { clusterHandlers } from './handlers/cluster.ts';
import { dueTimeHandlers } from './handlers/due-times.ts';
import { keyHandlers } from './handlers/keys.ts';
import { monitoringHandlers } from './handlers/monitoring.ts';
import { retentionHandlers } from './handlers/retention.ts';
import { runHandlers } from './handlers/runs.ts';
import { settingHandlers } from './handlers/settings.ts';
import { taskHandlers } from './handlers/tasks.ts';

/** The compiler rejects this table if an event type has no handler. */
const HANDLERS: Handlers = {
  ...taskHandlers,
  ...dueTimeHandlers,
  ...runHandlers,
  ...attemptHandlers,
  ...keyHandlers,
  ...monitoringHandlers,
  ...retentionHandlers,
  ...clusterHandlers,
  ...settingHandlers,
};

/**
 * Applies one event to the state. The result depends only on the arguments, not on a clock, randomness or time zones
 * (invariant I3). It is called once per event, in log order (invariant I4).
 */
export function evolve<Type extends keyof EventsByType>(
  state: EntityStore,
  event: EventsByType[Type] & { readonly type: Type },
  context: EventContext,
): void {
  if (!Object.hasOwn(HANDLERS, event.type)) unreachable(event as never);
  HANDLERS[event.type](state, event, context);
}
