import { findReferences, unquoteNumbers } from '../../tasks/variables/references.ts';
import type { BackfillResponse, Task } from '../api/responses.ts';
import { parseDateTimeInput } from '../components/relative-time.ts';

/** Builds a manual run request from the JSON of its body. The input of a typed job is wrapped in its envelope. */
export function buildRunRequest(json: string | null, job: string | null): string {
  if (json === null) return '{}';
  return `{"body":${job === null ? json : `{"job":${JSON.stringify(job)},"data":${json}}`}}`;
}

/** Replaces the variables in the JSON of a body, because the node sends the body of a manual run literally. */
export const fillVariables = (json: string, values: Readonly<Record<string, string>>): string =>
  Object.entries(values).reduce((text, [name, value]) => text.replaceAll(name, value), unquoteNumbers(json));

export function validateLiteralBody(body: string): string | undefined {
  const found = findReferences(unquoteNumbers(body)).find(({ variable }) => variable !== null);
  return found && `${found.text} would be sent literally: enter its value`;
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
