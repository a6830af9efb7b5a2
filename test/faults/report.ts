import { describeLateCallback, type Finding, INCONCLUSIVE_MESSAGE, isInconclusive } from './checker.ts';
import type { SoakReport } from './soak.ts';

/** Formats the result of a soak test for people to read. */

/** Whether the soak test found a violation or was inconclusive. */
export const hasFailed = ({ judgement, broken }: SoakReport): boolean =>
  judgement.findings.length > 0 || broken.length > 0 || isInconclusive(judgement);

const FINDINGS_MAX = 12;

export function formatSoakReport(report: SoakReport): readonly string[] {
  const { judgement, faults, failoversMs, outcomes, broken } = report;
  const count = (...names: readonly Finding['fault'][]): number =>
    judgement.findings.filter(({ fault }) => names.includes(fault)).length;
  return [
    `seed ${report.seed}, ${(report.lastedMs / 1_000).toFixed(0)} s, ${report.brokers === 'one' ? 'one broker' : 'a broker for each node'}`,
    `faults: ${formatCounts(faults)}`,
    `fires expected ${judgement.expected}, missing ${count('missing')}, repeated under the same id ${judgement.repeatedSameId}, under another id ${count('second id', 'id of another')}`,
    `  skipped by the misfire policy after an outage ${judgement.passedOver}; sent at most once, with an unknown outcome ${judgement.endedUnknown}; not checked, around a cancel or pause ${judgement.excused}`,
    `  received ${judgement.received} fires; after an acknowledged cancel or pause ${count('sent in silence')}, early ${count('sent early')}, never due ${count('never due', 'unknown task')}`,
    `lateness: ${percentiles(judgement.latenessMs)}`,
    `  latest: ${judgement.latest.slice(0, 3).map(describeLateCallback).join('; ')}`,
    `failovers ${failoversMs.length}: ${percentiles([...failoversMs].sort((a, b) => a - b))}`,
    `calls: ${formatCounts(outcomes)}`,
    `histories: ${judgement.histories} tasks, ${judgement.calls} calls, ${count('not linearizable', 'undecided') === 0 ? 'linearizable' : 'NOT LINEARIZABLE'}`,
    `states: ${report.states}`,
    ...judgement.findings.slice(0, FINDINGS_MAX).map(({ fault, what }) => `FOUND ${fault}: ${what}`),
    ...(judgement.findings.length > FINDINGS_MAX ? [`and ${judgement.findings.length - FINDINGS_MAX} more`] : []),
    ...[...broken, ...(isInconclusive(judgement) ? [INCONCLUSIVE_MESSAGE] : [])].map((what) => `FOUND ${what}`),
  ];
}

const formatCounts = (counts: Readonly<Record<string, number>>): string =>
  Object.entries(counts)
    .sort(([a], [b]) => a.localeCompare(b))
    .map(([name, count]) => `${name} ${count}`)
    .join(', ') || 'none';

function percentiles(sorted: readonly number[]): string {
  if (sorted.length === 0) return 'none';
  const at = (share: number): string => (quantile(sorted, share) ?? 0).toFixed(0);
  return `p50 ${at(0.5)} ms, p90 ${at(0.9)}, p99 ${at(0.99)}, p99.9 ${at(0.999)}, worst ${at(1)}`;
}

export const quantile = (sorted: readonly number[], share: number): number | undefined =>
  sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))];
