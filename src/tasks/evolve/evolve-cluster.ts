import { invariant } from '../../base/invariant.ts';
import type { ClusterRecord } from '../cluster/cluster-history.ts';
import type { OperationRecord } from '../cluster/operation.ts';
import type { CommandId } from '../decide/command.ts';
import type { StateMeta } from '../entities.ts';
import {
  AUDIT_LOG_RECORDS_MAX,
  CLUSTER_HISTORY_RECORDS_MAX,
  FORMER_TENANT_AUDIT_RECORDS_MAX,
  TENANT_AUDIT_RECORDS_MAX,
} from '../limits.ts';
import type { MembersRecorded, OperationEnded, OperationRequested } from './event.ts';

/** State transitions of the cluster history and the audit log. */

export const appendClusterRecord = (meta: StateMeta, record: ClusterRecord): StateMeta => ({
  ...meta,
  history: trimClusterHistory([...(meta.history ?? []), record]),
});

export const recordMembers = (meta: StateMeta, { members, changes }: MembersRecorded, atMs: number): StateMeta =>
  changes.reduce<StateMeta>((before, change) => appendClusterRecord(before, { type: 'member', atMs, ...change }), {
    ...meta,
    members,
  });

/** Records a node start. The start implies that the node is responsive again, so that needs no separate record. */
export function recordNodeStart(meta: StateMeta, nodeId: string, atMs: number): StateMeta {
  const members = meta.members?.map((member) => {
    const { away: _, ...present } = member;
    return member.nodeId === nodeId ? present : member;
  });
  const recorded = appendClusterRecord(meta, { type: 'start', atMs, nodeId });
  return members === undefined ? recorded : { ...recorded, members };
}

/**
 * Limits the size of the cluster history. A crash-looping node must not evict the records of other nodes, so the
 * evicted record comes from the largest group of records with the same node and type. The group's first record is
 * retained, because it shows when the problem began.
 */
function trimClusterHistory(records: readonly ClusterRecord[]): readonly ClusterRecord[] {
  if (records.length <= CLUSTER_HISTORY_RECORDS_MAX) return records;
  const groups = Map.groupBy(records, ({ type, nodeId }) => `${type} ${nodeId}`);
  const largestGroup = [...groups.values()].reduce((longest, group) =>
    group.length > longest.length ? group : longest,
  );
  const evicted = largestGroup[1] ?? records[0];
  return records.filter((record) => record !== evicted);
}

/** Returns the newest record with this request id, because an id can be reused after some time. */
export const findOperationRecord = (meta: StateMeta, requestId: CommandId): OperationRecord | undefined =>
  meta.operations?.findLast((record) => record.requestId === requestId);

/** The operation with this id, if its outcome is not recorded yet. */
export function findOpenOperation(meta: StateMeta, requestId: CommandId): OperationRecord | undefined {
  const record = findOperationRecord(meta, requestId);
  return record?.ended === undefined ? record : undefined;
}

export function recordOperationRequest(
  meta: StateMeta,
  { requestId, operation, tenant }: OperationRequested,
  by: string,
  atMs: number,
): StateMeta {
  const record = { requestId, operation, by, atMs, ...(tenant === undefined ? {} : { tenant }) };
  return { ...meta, operations: trimAuditLog([...(meta.operations ?? []), record], meta) };
}

/**
 * Limits the size of the audit log. Each tenant's records evict only its own. The number of tokens limits the number of
 * tenants, so the namespaces that no longer have a token share one limit. Before entry version 10, no record has a
 * tenant.
 */
function trimAuditLog(records: readonly OperationRecord[], { tokens = {} }: StateMeta): readonly OperationRecord[] {
  const current = new Set(Object.values(tokens).map(({ namespace }) => namespace));
  const ofTenants = records.filter(({ tenant }) => tenant !== undefined);
  const ofCurrent = Map.groupBy(
    ofTenants.filter(({ tenant }) => current.has(tenant)),
    ({ tenant }) => tenant,
  );
  const retained = new Set([
    ...records.filter(({ tenant }) => tenant === undefined).slice(-AUDIT_LOG_RECORDS_MAX),
    ...[...ofCurrent.values()].flatMap((group) => group.slice(-TENANT_AUDIT_RECORDS_MAX)),
    ...ofTenants.filter(({ tenant }) => !current.has(tenant)).slice(-FORMER_TENANT_AUDIT_RECORDS_MAX),
  ]);
  return records.filter((record) => retained.has(record));
}

export function recordOperationEnd(meta: StateMeta, { requestId, end }: OperationEnded, atMs: number): StateMeta {
  const open = findOpenOperation(meta, requestId);
  invariant(open !== undefined, 'I5', `operation ${requestId} has ended, but it was not open`);
  const operations = (meta.operations ?? []).map((one) => (one === open ? { ...one, ended: { end, atMs } } : one));
  return { ...meta, operations };
}
