import type { ApiClient, ApiResult } from '../../api/client.ts';
import type { BackfillResponse, Chain, ChainStep, ChainTime, Task } from '../../api/responses.ts';

/** The two requests that start a chain, and their dry runs. */

export interface TrialRequest {
  readonly kind: 'trial';
  readonly label: string;
  readonly taskId: string;
}

export interface RepairRequest {
  readonly kind: 'repair';
  readonly first: ChainStep;
  readonly time: ChainTime;
}

export type ChainRequest = TrialRequest | RepairRequest;

/** What a request would do. */
export interface ChainPlan {
  readonly steps: readonly { readonly id: string; readonly key: string | null; readonly runs: number }[];
  readonly leftOut: NonNullable<Chain['left_out']>;
  /** Names the due times that a step which does start has to omit. */
  readonly warnings: readonly string[];
}

export const toTrialRequest = ({ id, after }: Task): TrialRequest => ({
  kind: 'trial',
  label: after == null ? 'Run the chain' : 'Run the chain from here',
  taskId: id,
});

export const toRepairRequest = (first: ChainStep, time: ChainTime): RepairRequest => ({ kind: 'repair', first, time });

/** Returns the repair of the newest scheduled time, or null if the chain has had none. */
export function findLatestRepair({ steps: [first], times }: Chain): RepairRequest | null {
  const time = times.find(({ manual }) => !manual);
  return first === undefined || time === undefined ? null : toRepairRequest(first, time);
}

/** A backfill selects by due time, which jitter and calendars move away from the nominal time. */
function sendRepair(client: ApiClient, { first, time }: RepairRequest, isDryRun: boolean) {
  const range = { from: time.due_at, to: new Date(Date.parse(time.due_at) + 1).toISOString() };
  const body = JSON.stringify({ chain: true, failed: true, ...range, dry_run: isDryRun });
  return client.send<BackfillResponse>('POST', `v1/tasks/${first.id}/backfill`, { body });
}

export async function planChainRequest(client: ApiClient, request: ChainRequest): Promise<ApiResult<ChainPlan>> {
  const result =
    request.kind === 'repair'
      ? await sendRepair(client, request, true)
      : await client.get<Chain>(`v1/tasks/${request.taskId}/chain`, { trial: 'true' });
  if (!result.ok) return result;
  const { steps = [], left_out: leftOut = [] } = result.value;
  const warnings = steps.flatMap((step) => ('matched' in step ? (step.warnings ?? []) : []));
  const planned = steps.map((step) => ({ id: step.id, key: step.key, runs: 'matched' in step ? step.matched : 1 }));
  return { ok: true, value: { steps: planned, leftOut, warnings } };
}

export function sendChainRequest(
  client: ApiClient,
  request: ChainRequest,
): Promise<ApiResult<Pick<BackfillResponse, 'warnings'>>> {
  if (request.kind === 'repair') return sendRepair(client, request, false);
  return client.send('POST', `v1/tasks/${request.taskId}/run`, { body: JSON.stringify({ chain: true }) });
}
