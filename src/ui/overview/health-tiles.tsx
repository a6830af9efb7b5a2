import { HEALTH_STATES } from '../../tasks/health/health-states.ts';
import type { HealthReport } from '../api/responses.ts';
import { HEALTH_STYLES } from '../components/health-badge.tsx';
import { type KeyFigure, KeyFigures } from '../components/key-figures.tsx';
import { formatCount, pluralize } from '../components/numbers.ts';
import { taskListUrl } from '../route.ts';

/** `report` is null while it is missing or stale. */
export const HealthTiles = ({ report }: { readonly report: HealthReport | null }) => (
  <div class="health-tiles">
    <KeyFigures label="Schedules by health" figures={buildHealthFigures(report)} />
  </div>
);

const buildHealthFigures = (report: HealthReport | null): readonly KeyFigure[] =>
  HEALTH_STATES.map((health) => {
    const { tone, icon } = HEALTH_STYLES[health];
    const counts = report?.kinds.schedules ?? null;
    const count = counts?.[health] ?? null;
    const isProblem = tone === 'bad' || tone === 'warn';
    const bound = counts?.truncated !== true ? '' : isProblem ? '≥ ' : '≤ ';
    return {
      label: health.charAt(0).toUpperCase() + health.slice(1),
      icon,
      value: count === null ? null : bound + formatCount(count),
      detail:
        health === 'healthy' && counts !== null
          ? `of ${pluralize(counts.total - counts.cancelled, 'schedule', 'schedules')}`
          : undefined,
      tone: isProblem && count ? tone : undefined,
      href: taskListUrl({ health }),
    };
  });
