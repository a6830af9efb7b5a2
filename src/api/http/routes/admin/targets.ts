import { listTargetsOperation, retryTargetOperation } from '../../../admin/target-operations.ts';
import { setTargetOperation } from '../../../admin/write-operations.ts';
import { createAdminRoute } from './cluster.ts';

/** /v1/targets: routes for the callback targets of all tasks. */

export const targetRoutes = [
  { ...createAdminRoute(listTargetsOperation), id: 'listTargets', path: '/v1/targets' },
  { ...createAdminRoute(setTargetOperation), id: 'setTarget', method: 'PUT', path: '/v1/targets' },
  { ...createAdminRoute(retryTargetOperation), id: 'retryTarget', path: '/v1/targets/retry' },
] as const;
