export interface ErrorCatalogueEntry {
  /** `code` in the envelope of the original API. */
  readonly number: number;
  /** The HTTP status in /v1. The original API responds with 200 unless `wholeServer` is set. */
  readonly status: number;
  readonly title: string;
  readonly meaning: string;
  readonly remedy: string;
  /** The error is detected before the request is routed, so the original API uses this status too. */
  readonly wholeServer?: true;
}

/** The error catalogue entries for admin operations. */
export const ADMIN_OPERATION_ERRORS = {
  member_not_found: {
    number: 1040,
    status: 404,
    title: 'The member does not exist',
    meaning: 'No member of the cluster has this node id. Nothing was changed.',
    remedy: 'See `GET /v1/cluster/members` for all members.',
  },
  would_lose_majority: {
    number: 1040,
    status: 409,
    title: 'The cluster would lose quorum',
    meaning: 'Too few of the remaining voters are reachable to form a quorum. Nothing was changed.',
    remedy:
      'Bring the unreachable voters back online first. With `accept_lost_majority`, the cluster accepts the change and is unavailable until they return.',
  },
  would_leave_no_sender: {
    number: 1040,
    status: 409,
    title: 'No node would be left to send callbacks',
    meaning: 'All other nodes that could send callbacks are drained or unreachable. Nothing was changed.',
    remedy:
      'Bring another node back online first, or undrain one. To drain a node anyway, set `accept_no_sender`; callbacks then wait until a node can send them.',
  },
  operation_refused: {
    number: 1040,
    status: 409,
    title: 'The operation is not possible now',
    meaning: 'The detail says why. Nothing was changed.',
    remedy: 'Check `GET /v1/cluster`, and try again once the reason no longer applies.',
  },
  other_node: {
    number: 1040,
    status: 409,
    title: 'This operation must run on another node',
    meaning: 'Only the node named in the operation can execute it, and this is a different node. Nothing was done.',
    remedy: 'Send the request to that node. The detail has its address, if this node knows it.',
  },
  token_exists: {
    number: 1040,
    status: 409,
    title: 'A token with this name already exists',
    meaning: 'Token names are unique, so that the audit log shows whose token was used. Nothing was created.',
    remedy: 'Revoke that token first, or choose another name.',
  },
  token_not_found: {
    number: 1040,
    status: 404,
    title: 'The token does not exist',
    meaning: 'No token with this name was created, or it was revoked or has expired. No node accepts it.',
    remedy: 'See `GET /v1/tokens` for all tokens.',
  },
  calendar_not_found: {
    number: 1040,
    status: 404,
    title: 'The calendar does not exist',
    meaning: 'No calendar with this name was created in this namespace, or it was removed.',
    remedy: 'See `GET /v1/calendars` for all calendars.',
  },
  live_restore_refused: {
    number: 1040,
    status: 409,
    title: 'A running cluster cannot be restored',
    meaning: 'The cluster would lose every change since the backup. Nothing was done.',
    remedy: 'The detail says how to restore a backup.',
  },
  backup_refused: {
    number: 1040,
    status: 409,
    title: 'No backup was made',
    meaning: 'The detail says why.',
    remedy: 'Free some disk space, and try again.',
  },
  compaction_refused: {
    number: 1040,
    status: 409,
    title: 'The log was not compacted',
    meaning: 'The state could not be copied; the detail says why.',
    remedy: 'Free some disk space, and try again.',
  },
} satisfies Record<string, ErrorCatalogueEntry>;
