import { setTarget } from '../../control/operating-verbs.ts';
import { listTargets, retryTarget } from '../../control/target-verbs.ts';
import type { ApiRoute } from '../operation.ts';
import { createAdminRoute } from './cluster-operations.ts';

/** /v1/targets: routes for the callback targets of all tasks. */

export const targetRoutes: readonly ApiRoute[] = [
  { ...createAdminRoute(listTargets), id: 'listTargets', path: '/v1/targets' },
  { ...createAdminRoute(setTarget), id: 'setTarget', method: 'PUT', path: '/v1/targets' },
  { ...createAdminRoute(retryTarget), id: 'retryTarget', path: '/v1/targets/retry' },
];
