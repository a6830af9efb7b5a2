import { toNamespacedRoutes } from '../namespaces.ts';
import type { ApiRoute } from '../operation.ts';
import { bulkActionRoutes } from './bulk-actions.ts';
import { bulkWriteRoutes } from './bulk-operations.ts';
import { calendarRoutes } from './calendar-operations.ts';
import { clusterRoutes } from './cluster-operations.ts';
import { eventRoutes } from './event-operations.ts';
import { executionRoutes } from './execution-operations.ts';
import { failureRoutes } from './failure-operations.ts';
import { healthRoutes } from './health-operations.ts';
import { originalApiRoutes } from './original-api.ts';
import { overviewRoutes } from './overview-operations.ts';
import { connectReceiver } from './receiver-operation.ts';
import { reportRun } from './report-operation.ts';
import { manualRunRoutes } from './run-operations.ts';
import { schedulePreviewRoutes } from './schedule-operations.ts';
import { statisticsRoute } from './statistics-operation.ts';
import { targetRoutes } from './target-operations.ts';
import { putTask, taskRoutes, updateTask } from './task-operations.ts';
import { tokenRoutes } from './token-operations.ts';
import { clusterTraceRoute } from './trace-operation.ts';

/** The routes without a namespace in their path. */
export const BASE_ROUTES: readonly ApiRoute[] = [
  ...originalApiRoutes,
  ...taskRoutes,
  ...manualRunRoutes,
  putTask,
  ...bulkWriteRoutes,
  ...bulkActionRoutes,
  updateTask,
  ...executionRoutes,
  reportRun,
  connectReceiver,
  ...failureRoutes,
  ...schedulePreviewRoutes,
  ...overviewRoutes,
  ...clusterRoutes,
  ...targetRoutes,
  ...calendarRoutes,
  ...tokenRoutes,
  ...eventRoutes,
  statisticsRoute,
  clusterTraceRoute,
  ...healthRoutes,
];

/** All API routes except /metrics and /openapi.json, which each node creates at startup. */
export const API_ROUTES: readonly ApiRoute[] = [...BASE_ROUTES, ...toNamespacedRoutes(BASE_ROUTES)];
