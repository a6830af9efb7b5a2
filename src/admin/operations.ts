import { nodeOperations } from './node-operations.ts';
import type { AdminOperation } from './operation.ts';
import { setQuotaOperation } from './quota-operation.ts';
import { readOperations } from './read-operations.ts';
import { setRetentionOperation } from './retention-operation.ts';
import { listTargetsOperation, retryTargetOperation } from './target-operations.ts';
import { restoreOperation, writeOperations } from './write-operations.ts';

/** All admin operations, as exposed over NATS, HTTP and the command line. */
export const ADMIN_OPERATIONS: readonly AdminOperation[] = [
  ...readOperations,
  ...writeOperations,
  setRetentionOperation,
  setQuotaOperation,
  listTargetsOperation,
  retryTargetOperation,
  ...nodeOperations,
  restoreOperation,
];
