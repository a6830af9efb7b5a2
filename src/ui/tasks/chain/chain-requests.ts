import type { ApiClient, ApiResult } from '../../api/client.ts';
import type { BackfillResponse, Chain, Task } from '../../api/responses.ts';
import { isolateBidi } from '../../components/names.ts';
import { formatDateTimeWithZone } from '../../components/relative-time.ts';

/** The requests that start the steps of a chain, and their dry runs. */

type Advice = NonNullable<Chain['advice']>;

export interface ChainRequest extends Omit<Advice, 'run'> {
  readonly label: string;
  /** The title of its dialog. Null if it needs no confirmation. */
  readonly question: string | null;
}

/** What a request would do. */
export interface ChainPlan {
  readonly steps: readonly { readonly id: string; readonly key: string | null; readonly runs: number }[];
  readonly leftOut: NonNullable<Chain['left_out']>;
  /** Names the due times that a step which does start has to omit. */
  readonly warnings: readonly string[];
}

export function toTrialRequest({ id, after }: Task): ChainRequest {
  const label = after == null ? 'Run the chain' : 'Run the chain from here';
  const request = { method: 'POST', path: `/v1/tasks/${id}/run`, body: { chain: true } } as const;
  return {
    kind: 'trial',
    task_id: id,
    caution: null,
    resume: false,
    request,
    label: `${label} …`,
    question: `${label}?`,
  };
}

/** Labels the node's advice for the page of `task`. Returns null if there is none. */
export function toAdvisedRequest(chain: Chain | null, task: Task): ChainRequest | null {
  if (chain?.advice == null) return null;
  const { advice, steps, time } = chain;
  const { kind, task_id: id, run, resume } = advice;
  const step = steps.find((one) => one.id === id);
  const name = id === task.id ? null : isolateBidi(step?.key ?? step?.name ?? `task ${id}`);
  const labels: Readonly<Record<Advice['kind'], string>> = {
    retry: `Retry run ${run}${name === null ? '' : ` of ${name}`}`,
    resume: name === null ? 'Resume' : `Resume ${name}`,
    repair: 'Repair',
    again: name === null ? 'Send again' : `Send ${name} again`,
    trial: `Run the chain from ${name ?? 'here'}`,
  };
  const label = labels[kind];
  if ((kind === 'retry' || kind === 'resume') && !resume) return { ...advice, label, question: null };
  const suffix = time?.manual === false ? ` for ${formatDateTimeWithZone(Date.parse(time.at))}` : '';
  const subject = kind === 'repair' && steps.length > 1 ? ' the chain' : '';
  return { ...advice, label: `${label} …`, question: `${label}${subject}${suffix}?` };
}

/** Returns null for a request that has no steps to list, or whose step is paused and so refuses a dry run. */
export async function planChainRequest(
  client: ApiClient,
  chainRequest: ChainRequest,
): Promise<ApiResult<ChainPlan | null>> {
  const { kind, task_id: id, resume, request } = chainRequest;
  if (resume || !request.body.chain) return { ok: true, value: null };
  const body = JSON.stringify({ ...request.body, dry_run: true });
  const result =
    kind === 'trial'
      ? await client.get<Chain>(`v1/tasks/${id}/chain`, { trial: 'true' })
      : await client.send<BackfillResponse>('POST', request.path.slice(1), { body });
  if (!result.ok) return result;
  const { steps = [], left_out: leftOut = [] } = result.value;
  const warnings = steps.flatMap((step) => ('matched' in step ? (step.warnings ?? []) : []));
  const planned = steps.map((step) => ({ id: step.id, key: step.key, runs: 'matched' in step ? step.matched : 1 }));
  return { ok: true, value: { steps: planned, leftOut, warnings } };
}

export async function sendChainRequest(
  client: ApiClient,
  { task_id: id, resume, request }: ChainRequest,
): Promise<ApiResult<Pick<BackfillResponse, 'warnings'>>> {
  const resumed = resume ? await client.send<Task>('POST', `v1/tasks/${id}/resume`, {}) : null;
  if (resumed?.ok === false) return resumed;
  return client.send(request.method, request.path.slice(1), { body: JSON.stringify(request.body) });
}
