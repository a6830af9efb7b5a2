import type { BackfillResponse, Task } from '../api/responses.ts';
import { parseDateTimeInput } from '../components/relative-time.ts';

/** The request body for a manual run, and the validation error of the typed input. */

export interface ManualRunRequest {
  readonly text: string;
  readonly problem: string | undefined;
}

/**
 * Builds a manual run request. As in the task form, JSON is sent exactly as typed, and other text is sent as a string.
 * The input of a typed job is wrapped in its envelope.
 */
export function buildRunRequest(typed: string, job: string | null = null): ManualRunRequest {
  const wrap = (json: string): string =>
    `{"body":${job === null ? json : `{"job":${JSON.stringify(job)},"data":${json}}`}}`;
  const body = typed.trim();
  if (body === '') return { text: '{}', problem: undefined };
  try {
    JSON.parse(body);
    return { text: wrap(body), problem: undefined };
  } catch (error) {
    const isMeantAsJson = /^[[{]/.test(body);
    const problem = isMeantAsJson ? `is not valid JSON: ${error instanceof Error ? error.message : ''}` : undefined;
    return { text: wrap(JSON.stringify(typed)), problem };
  }
}

/** Builds a backfill request, or returns null if the inputs are not a valid range. */
export function buildBackfillRequest({ from, to }: { readonly from: string; readonly to: string }) {
  const fromMs = parseDateTimeInput(from);
  const toMs = parseDateTimeInput(to);
  if (!(fromMs < toMs)) return null;
  return { from: new Date(fromMs).toISOString(), to: new Date(toMs).toISOString() };
}

/** Returns the message to show for an incomplete or reversed range, or null if the range is valid. */
export function validateBackfillRange({ from, to }: { readonly from: string; readonly to: string }): string | null {
  if (from === '' || to === '') return 'Choose the start and end of the range.';
  return buildBackfillRequest({ from, to }) === null ? 'The end must be later than the start.' : null;
}

export const describeUnknownRuns = (count: number): string =>
  `${count} skipped, because no record shows whether they have run. Check the target, then run the missing times with "xcron task backfill --again".`;

export const describeFailedRuns = (count: number): string =>
  `${count} failed ${count === 1 ? 'run is' : 'runs are'} left out.`;

export function describeBackfill({
  matched,
  ran_already,
  failed = 0,
  unknown = 0,
  next_from,
}: BackfillResponse): string {
  const runs =
    matched + unknown === 0
      ? 'No due times in this range are left to run'
      : `${matched} ${matched === 1 ? 'run' : 'runs'}`;
  const ran = ran_already - failed;
  const others = ran === 0 ? '' : `; ${ran} ${ran === 1 ? 'has' : 'have'} run already`;
  const leftOut = failed === 0 ? '' : ` ${describeFailedRuns(failed)}`;
  const skipped = unknown === 0 ? '' : ` ${describeUnknownRuns(unknown)}`;
  return `${runs}${others}.${leftOut}${skipped}${next_from === null ? '' : ' The range contains more due times: backfill the rest afterwards.'}`;
}

/** A manual run of such a task requests the current time, so it replaces no other run. */
export const usesVariables = ({ variables }: Pick<Task, 'variables'>): boolean => variables !== 'off';
