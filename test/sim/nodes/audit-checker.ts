import type { OperationOutcome } from '../../../src/node/rpc/outcomes.ts';
import type { OperationRecord } from '../../../src/tasks/cluster/operation.ts';
import type { CommandId } from '../../../src/tasks/decide/command.ts';
import { assertRule } from '../checks/rule.ts';

/**
 * Checks that the audit log agrees with the response that the operator received for each operation, wherever both know
 * the outcome.
 */
export function checkAudit(
  responses: ReadonlyMap<CommandId, OperationOutcome>,
  audit: readonly OperationRecord[],
): void {
  for (const { requestId, operation, ended } of audit) {
    const response = responses.get(requestId)?.outcome;
    const end = ended?.end.kind;
    const contradicts =
      (response === 'done' && end === 'refused') ||
      (response === 'refused' && end === 'done') ||
      // `unavailable` guarantees that the operation was not executed.
      (response === 'unavailable' && end === 'done');
    assertRule(!contradicts, 'Audit As Told', () => `${operation.type} (${requestId}) was ${response}, and is ${end}`);
  }
}
