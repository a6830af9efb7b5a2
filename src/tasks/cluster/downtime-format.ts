import type { Absence, Period } from './cluster-history.ts';
import type { Downtime } from './downtime.ts';

/** Formats a downtime for the history and for its notification. */

function formatRoughLength({ fromMs, untilMs }: Period): string {
  const ms = untilMs - fromMs;
  const [unitMs, unit] = ms < 120_000 ? [1_000, 's'] : ms < 7_200_000 ? [60_000, 'min'] : [3_600_000, 'h'];
  return `${Math.round(ms / unitMs)} ${unit}`;
}

export function describeLength(downtime: Downtime): string {
  const estimate = `${downtime.isUpperBound ? 'up to' : 'about'} ${formatRoughLength(downtime)}`;
  return `The cluster had no working leader for ${downtime.untilMs - downtime.fromMs < 1_000 ? 'under 1 s' : estimate}`;
}

function describeAbsence(absence: Absence): string {
  const { nodeId, cause, unheard } = absence;
  const what = {
    no_nats: 'could not use NATS for',
    no_quorum: `was running, but had no quorum and heard nothing from ${unheard.join(', ')} for`,
    stalled: 'was stalled for',
    stopped: 'was shut down for',
    crashed: 'ended without a clean shutdown, and was down for up to',
  }[cause];
  return `${nodeId} ${what} ${formatRoughLength(absence)}`;
}

export const describeAbsences = ({ absences }: Downtime): readonly string[] => absences.map(describeAbsence).sort();

const toPeriodJson = ({ fromMs, untilMs }: Period) => ({
  from: new Date(fromMs).toISOString(),
  to: new Date(untilMs).toISOString(),
});

export const toDowntimeJson = (downtime: Downtime) => ({
  ...toPeriodJson(downtime),
  estimated: downtime.isUpperBound,
  absences: downtime.absences.map((absence) => ({
    node_id: absence.nodeId,
    cause: absence.cause,
    ...toPeriodJson(absence),
    unheard: [...absence.unheard],
  })),
});
