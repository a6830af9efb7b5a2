import type { AdminErrorCode } from '../../admin/operation.ts';
import type { UnavailableReason } from '../../node/api.ts';
import type { RefusalCode } from '../../tasks/command.ts';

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

/** The error codes specific to admin operations, plus `feature_level_too_low`. */
type OperationErrorCode = Exclude<
  AdminErrorCode,
  | Exclude<RefusalCode, 'feature_level_too_low'>
  | UnavailableReason
  | 'outcome_unknown'
  | 'validation_failed'
  | 'callback_url_refused'
>;

/** The error catalogue entries for admin operations. */
export const ADMIN_OPERATION_ERRORS: Readonly<Record<OperationErrorCode, ErrorCatalogueEntry>> = {
  member_not_found: {
    number: 1040,
    status: 404,
    title: 'There is no such member',
    meaning: 'No member of the cluster has this node id. Nothing was changed.',
    remedy: 'See `GET /v1/cluster/members` for all members.',
  },
  would_lose_majority: {
    number: 1040,
    status: 409,
    title: 'The cluster would lose its majority',
    meaning: 'Too few of the remaining voters are reachable to form a majority. Nothing was changed.',
    remedy:
      'Bring voters back first. With `accept_lost_majority` the cluster accepts this and stands still until they are back.',
  },
  would_leave_no_sender: {
    number: 1040,
    status: 409,
    title: 'No node would be left to send callbacks',
    meaning: 'All other nodes that could send callbacks are drained or do not answer. Nothing was changed.',
    remedy:
      'Bring another node back first, or undrain one. To drain a node anyway, set `accept_no_sender`; then callbacks wait until there is a sender.',
  },
  feature_level_too_low: {
    number: 1040,
    status: 409,
    title: 'A member runs a version that is too old',
    meaning: 'A member still runs a version that cannot read this kind of log entry. Nothing was changed.',
    remedy: 'Finish the upgrade of all members.',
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
    title: 'Another node has to do this',
    meaning: 'Only the node that the operation names can carry it out, and this is a different one. Nothing was done.',
    remedy: 'Send the request to that node. The detail has its address, if this node knows it.',
  },
  token_exists: {
    number: 1040,
    status: 409,
    title: 'There is already a token with this name',
    meaning: 'Names of tokens are unique, so that the audit says whose token was used. Nothing was created.',
    remedy: 'Revoke that token first, or choose another name.',
  },
  token_not_found: {
    number: 1040,
    status: 404,
    title: 'There is no token with this name',
    meaning: 'It never existed, or it was revoked or has expired. No node accepts it.',
    remedy: 'See `GET /v1/tokens` for all tokens.',
  },
  calendar_not_found: {
    number: 1040,
    status: 404,
    title: 'There is no calendar with this name',
    meaning: 'It never existed in this namespace, or it was removed.',
    remedy: 'See `GET /v1/calendars` for all calendars.',
  },
  live_restore_refused: {
    number: 1040,
    status: 409,
    title: 'A running cluster cannot be restored',
    meaning: 'It would lose every change since the backup. Nothing was done.',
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
    title: 'The log was not made shorter',
    meaning: 'The state could not be copied; the detail says why.',
    remedy: 'Free some disk space, and try again.',
  },
};
