import { nodeOperations } from './node-operations.ts';
import { readOperations } from './read-operations.ts';
import { listTargetsOperation, retryTargetOperation } from './target-operations.ts';
import { restoreOperation, writeOperations } from './write-operations.ts';

/** All admin operations, as exposed over NATS, HTTP and the command line. */
export const ADMIN_OPERATIONS = [
  ...readOperations,
  ...writeOperations,
  listTargetsOperation,
  retryTargetOperation,
  ...nodeOperations,
  restoreOperation,
] as const;
