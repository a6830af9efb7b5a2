import { setTargetOperation } from '../../control/operating-verbs.ts';
import { listTargetsOperation, retryTargetOperation } from '../../control/target-verbs.ts';
import type { ApiRoute } from '../operation.ts';
import { createAdminRoute } from './cluster-operations.ts';

/** /v1/targets: routes for the callback targets of all tasks. */

export const targetRoutes: readonly ApiRoute[] = [
  { ...createAdminRoute(listTargetsOperation), id: 'listTargets', path: '/v1/targets' },
  { ...createAdminRoute(setTargetOperation), id: 'setTarget', method: 'PUT', path: '/v1/targets' },
  { ...createAdminRoute(retryTargetOperation), id: 'retryTarget', path: '/v1/targets/retry' },
];
