import type { ClusterOperation } from '../../../../tasks/cluster/operation.ts';
import { CALENDAR_OPERATIONS } from './calendars.ts';
import {
  approve,
  type OperationDefinition,
  type OperationRequest,
  type OperationTable,
  type OperationValidationContext,
  type OperationValidationResult,
} from './definition.ts';
import { MEMBER_OPERATIONS } from './members.ts';
import { SETTING_OPERATIONS } from './settings.ts';
import { TOKEN_OPERATIONS } from './tokens.ts';

/** Every operation that the audit log records. */
const OPERATIONS = {
  ...MEMBER_OPERATIONS,
  ...SETTING_OPERATIONS,
  ...CALENDAR_OPERATIONS,
  ...TOKEN_OPERATIONS,
  // The named node executes these (`src/api/admin/node-operations.ts`). The leader only records them.
  'compact-log': {
    validate: () => approve(),
    audit: ({ nodeId }, inflect) => `${inflect('compact', 'compacted')} the log of ${nodeId}`,
  },
  'back-up': { validate: () => approve(), audit: ({ nodeId }, inflect) => `${inflect('back', 'backed')} up ${nodeId}` },
  'set-log-level': {
    validate: () => approve(),
    audit: ({ nodeId, level }) => `set the log level of ${nodeId} to ${level}`,
  },
  'set-trace': {
    validate: () => approve(),
    audit: ({ nodeId, on }, inflect) =>
      `${on ? inflect('start', 'started') : inflect('stop', 'stopped')} tracing consensus on ${nodeId}`,
  },
} satisfies OperationTable;

const REQUESTS = Object.values(OPERATIONS).flatMap((definition) =>
  'request' in definition ? [definition.request] : [],
);

export type OperationRequestName = (typeof REQUESTS)[number]['name'];

export const OPERATION_REQUESTS: readonly OperationRequest<ClusterOperation, OperationRequestName>[] = REQUESTS;

export const definitionOf = ({ type }: ClusterOperation): OperationDefinition<ClusterOperation> =>
  OPERATIONS[type] as OperationDefinition<ClusterOperation>;

export const validateOperation = (
  operation: ClusterOperation,
  context: OperationValidationContext,
): OperationValidationResult => definitionOf(operation).validate(operation, context);
