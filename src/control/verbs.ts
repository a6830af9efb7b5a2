import { nodeOperations } from './node-verbs.ts';
import { restoreOperation, writeOperations } from './operating-verbs.ts';
import { readOperations } from './reading-verbs.ts';
import { listTargetsOperation, retryTargetOperation } from './target-verbs.ts';
import type { AdminOperation } from './verb.ts';

/** All admin operations, as exposed over NATS, HTTP and the command line. */
export const ADMIN_OPERATIONS: readonly AdminOperation[] = [
  ...readOperations,
  ...writeOperations,
  listTargetsOperation,
  retryTargetOperation,
  ...nodeOperations,
  restoreOperation,
];
