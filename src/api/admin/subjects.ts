import type { AdminOperation } from './operation.ts';

/**
 * Returns the prefix of the NATS subjects for admin operations. `read` or `admin` precedes the operation name, so that
 * NATS permissions can separate read-only users from users who may make changes.
 */
const buildSubjectPrefix = (cluster: string, access: AdminOperation['access']): string =>
  `xcron.${cluster}.ops.${access}`;

/** Returns the subject of an operation that any one node may handle. */
export const anyNodeSubject = (cluster: string, { access, name }: Pick<AdminOperation, 'access' | 'name'>): string =>
  `${buildSubjectPrefix(cluster, access)}.${name}`;

/** Returns the subject that addresses one specific node. */
export const singleNodeSubject = (
  cluster: string,
  access: AdminOperation['access'],
  nodeId: string,
  operation = '*',
): string => `${buildSubjectPrefix(cluster, access)}.node.${nodeId}.${operation}`;

/** Returns the subject to which every node responds. */
export const broadcastSubject = (cluster: string, access: AdminOperation['access'], operation = '*'): string =>
  `${buildSubjectPrefix(cluster, access)}.all.${operation}`;

/** Returns the subject on which events of this kind are published. */
export const eventSubject = (cluster: string, kind: string): string => `xcron.${cluster}.events.${kind}`;
