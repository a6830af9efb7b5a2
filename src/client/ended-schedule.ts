interface Refusal {
  readonly code?: string | undefined;
  readonly reason?: string | null | undefined;
  readonly message: string;
}

/** Distinguishes a schedule that has no runs left from an invalid one, which can have the same error code. */
export const hasScheduleEnded = (refusal: Refusal): boolean =>
  refusal.reason ? refusal.reason === 'schedule_ended' : isLegacyEndedSchedule(refusal);

const LEGACY_WORDING = /never fires with this ends_at|no due time in the future|has already run/;

/** Nodes before 0.8.0 send no `reason`. */
const isLegacyEndedSchedule = ({ code, message }: Refusal): boolean =>
  code === 'instant_past' || (code === 'schedule_refused' && LEGACY_WORDING.test(message));
