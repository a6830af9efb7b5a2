import { Type } from 'typebox';
import { toPublicHealth } from '../../../node/health.ts';
import { healthSchema } from '../../responses/schemas.ts';
import type { ApiRoute } from '../../route.ts';

/** Liveness and readiness probes. They need no token and are cheap. */

const livez: ApiRoute = {
  id: 'readLiveness',
  method: 'GET',
  path: '/livez',
  summary: 'Check whether the process is alive; no response means that it is not',
  isPublic: true,
  success: {
    status: 200,
    description: 'The process is alive.',
    schema: Type.Object({ live: Type.Boolean({ description: 'Always true.' }) }),
  },
  errors: [],
  handle: () => ({ status: 200, body: '{"live":true}' }),
};

const readyz: ApiRoute = {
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
    return { status: ready ? 200 : 503, body: JSON.stringify({ ready, state, reason, warnings }) };
  },
};

export const healthRoutes: readonly ApiRoute[] = [livez, readyz];
