/** Why long requests occupy the slots of a target. */
export const LONG_REQUEST_CAUSES = ['explicit_timeout', 'explicit_concurrency', 'slow_tasks'] as const;
export type LongRequestCause = (typeof LONG_REQUEST_CAUSES)[number];

export const LONG_REQUEST_ADVICE: Readonly<Record<LongRequestCause, string>> = {
  explicit_timeout:
    'Long requests keep their slots because their timeout is explicit, or was stored by 0.4.0. Shorten it, or give their tasks a named limit.',
  explicit_concurrency:
    "Long requests keep their slots until they end, and the target's concurrency is set. If the target can take more, raise it, or reset it with xcron target set ORIGIN --concurrency default.",
  slow_tasks:
    'Long requests hold the slots for 30 seconds each, or longer if the target is busy or hundreds hang. Give their tasks a named limit, and fix or pause any that hang.',
};
