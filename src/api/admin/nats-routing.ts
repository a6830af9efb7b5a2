import { ok, type Result, refused } from '../../lib/base/result.ts';
import type { AdminOperation } from './operation.ts';
import { ADMIN_OPERATIONS } from './operations.ts';
import { anyNodeSubject, broadcastSubject, singleNodeSubject } from './subjects.ts';

/** A subscription whose subject ends in a wildcard for the operation. */
export interface WildcardRoute {
  readonly cluster: string;
  readonly access: AdminOperation['access'];
  /** Null for the subject to which every node responds. */
  readonly nodeId: string | null;
  readonly allowsWrites: boolean;
}

/** Returns the operation that a subject names, or else what to send instead. */
export function resolveOperation(subject: string, route: WildcardRoute): Result<AdminOperation, string> {
  const name = subject.slice(subject.lastIndexOf('.') + 1);
  const operation = ADMIN_OPERATIONS.find((one) => one.name === name);
  if (operation === undefined) {
    const available = ADMIN_OPERATIONS.filter((one) => isServed(one, route)).map((one) => one.name);
    return refused(`unknown operation; the operations under this subject are ${available.join(', ')}`);
  }
  if (isServed(operation, route)) return ok(operation);
  if (operation.access === 'admin' && !route.allowsWrites)
    return refused(
      'changes over NATS are disabled, because this node has no NATS credentials; use HTTP or xcron cluster',
    );
  return refused(`${name} is not available under this subject; send it to ${findNearestSubject(operation, route)}`);
}

/** A change of the entire cluster must not run once for each node. */
const isBroadcastable = ({ access, scope }: AdminOperation): boolean => access === 'read' || scope === 'node';

const isServed = (operation: AdminOperation, { access, nodeId }: WildcardRoute): boolean =>
  operation.access === access && (nodeId !== null || isBroadcastable(operation));

function findNearestSubject(operation: AdminOperation, { cluster, nodeId }: WildcardRoute): string {
  const { access, name } = operation;
  if (nodeId !== null) return singleNodeSubject(cluster, access, nodeId, name);
  return isBroadcastable(operation) ? broadcastSubject(cluster, access, name) : anyNodeSubject(cluster, operation);
}
