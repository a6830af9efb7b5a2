import type { SubmitOutcome } from '../../../../node/rpc/outcomes.ts';
import { getDeduplicationKey, type JobCall, keepsExisting } from '../../../../tasks/jobs/duplicates.ts';

/** Orders the items of a request by key and idempotency key. The duplicates of an item follow it together. */
export function createOrderedSubmitter(submit: (command: JobCall) => Promise<SubmitOutcome>): typeof submit {
  const seriesByKey = new Map<string, { readonly first: JobCall; readonly outcomes: Promise<SubmitOutcome>[] }>();

  async function waitForEarlier(key: string, command: JobCall): Promise<readonly SubmitOutcome[]> {
    const series = seriesByKey.get(key);
    const earlier = [...(series?.outcomes ?? [])];
    const isDuplicate = series !== undefined && duplicates(command, series.first);
    if (!isDuplicate) seriesByKey.set(key, { first: command, outcomes: [] });
    const first = isDuplicate ? await earlier[0] : undefined;
    const hasJob = first?.outcome === 'committed' || (first?.outcome === 'refused' && first.refusal.receipt);
    return hasJob ? [] : Promise.all(earlier);
  }

  return (command) => {
    const keys = [command.draft.key, getDeduplicationKey(command)].filter((key) => key != null);
    const submitted = Promise.all(keys.map((key) => waitForEarlier(key, command))).then((earlier) => {
      // The client will retry the earlier job, which must not take effect after this one.
      const retried = earlier.flat().find(({ outcome }) => outcome === 'unknown' || outcome === 'unavailable');
      return retried ?? submit(command);
    });
    for (const key of keys) seriesByKey.get(key)?.outcomes.push(submitted);
    return submitted;
  };
}

const duplicates = (call: JobCall, first: JobCall): boolean =>
  (keepsExisting(call) && keepsExisting(first)) ||
  (call.deduplicationId !== undefined && call.deduplicationId === first.deduplicationId);
