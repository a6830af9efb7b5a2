import { AlarmClockOff, CircleCheck, CirclePause, CircleX, Hourglass } from 'lucide-preact';

/** The appearance of each health state, worst first. */
export const HEALTH_STYLES = {
  overdue: { tone: 'bad', icon: AlarmClockOff },
  failing: { tone: 'bad', icon: CircleX },
  blocked: { tone: 'warn', icon: Hourglass },
  paused: { tone: 'idle', icon: CirclePause },
  healthy: { tone: 'good', icon: CircleCheck },
} as const;

export function HealthBadge({ health }: { readonly health: keyof typeof HEALTH_STYLES }) {
  const { tone, icon: Icon } = HEALTH_STYLES[health];
  return (
    <span class={`badge badge-${tone} badge-with-icon`}>
      <Icon size={12} aria-hidden="true" />
      {health}
    </span>
  );
}
