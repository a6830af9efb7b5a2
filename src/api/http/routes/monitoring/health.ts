import { Type } from 'typebox';
import { toPublicHealth } from '../../../../node/health.ts';
import { jsonResponse } from '../../responses/checked-json.ts';
import { healthSchema } from '../../responses/schemas.ts';
import { defineRoute } from '../../route.ts';

/** Liveness and readiness probes. They need no token and are cheap. */

const livenessSchema = Type.Object({ live: Type.Boolean({ description: 'Always true.' }) });

const livez = defineRoute({
  id: 'readLiveness',
  method: 'GET',
  path: '/livez',
  summary: 'Check whether the process is alive; no response means that it is not',
  isPublic: true,
  success: { status: 200, description: 'The process is alive.', schema: livenessSchema },
  errors: [],
  handle: () => jsonResponse(livenessSchema, { live: true }),
});

const readyz = defineRoute({
  id: 'readReadiness',
  method: 'GET',
  path: '/readyz',
  summary: 'Check whether this node accepts requests, and why not',
  isPublic: true,
  success: { status: 200, description: 'The node is ready.', schema: healthSchema },
  alternateStatus: {
    status: 503,
    description: 'The node is not ready; `reason` says why, in detail only with a token if the node requires one.',
  },
  errors: [],
  handle({ isTrusted }, { node }) {
    const health = node.health();
    const { ready, state, reason, warnings } = isTrusted?.() === true ? health : toPublicHealth(health);
    return jsonResponse(healthSchema, { ready, state, reason, warnings }, ready ? 200 : 503);
  },
});

export const healthRoutes = [livez, readyz];
