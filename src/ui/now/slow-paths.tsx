import { Snail } from 'lucide-preact';
import type { TargetStatsResponse } from '../api/responses.ts';
import { formatCount, formatMilliseconds } from '../components/numbers.ts';
import { Panel } from '../components/panel.tsx';
import { formatStartTime } from '../components/relative-time.ts';
import { type Column, Table } from '../components/table.tsx';
import { formatTarget } from '../resources/resource-labels.ts';
import { targetUrl } from '../route.ts';

type SlowPath = TargetStatsResponse['slow_paths'][number];

const ROWS_MAX = 5;

/** Lists the paths that respond slowly, slowest first. Renders nothing if none is known. */
export function SlowPathsPanel({ targets }: { readonly targets: TargetStatsResponse | null }) {
  if (targets === null || targets.slow_paths.length === 0) return null;
  return (
    <Panel
      title="Slow paths"
      icon={Snail}
      note={`p99 of 1 s or more, since ${formatStartTime(Date.parse(targets.since), Date.now())}`}
      actions={
        <a class="row-link" href="#/targets">
          All targets
        </a>
      }
    >
      <Table
        label="Slow paths"
        columns={COLUMNS}
        rows={targets.slow_paths.slice(0, ROWS_MAX)}
        keyOf={({ target, path }) => `${target} ${path}`}
      />
    </Panel>
  );
}

const latencyColumn = (title: string, field: 'p50_ms' | 'p99_ms' | 'max_ms'): Column<SlowPath> => ({
  title,
  isNumeric: true,
  cell: ({ [field]: ms }) => (ms === null ? '–' : formatMilliseconds(ms)),
});

const COLUMNS: readonly Column<SlowPath>[] = [
  {
    title: 'Path',
    cell: (row) => (
      <a class="row-link" href={targetUrl(row.target)}>
        {formatTarget(row.target)}
        {row.path ?? ' (other paths)'}
      </a>
    ),
  },
  { title: 'Requests', isNumeric: true, cell: ({ requests }) => formatCount(requests) },
  { title: 'Failures', isNumeric: true, cell: ({ failures }) => formatCount(failures) },
  latencyColumn('p50', 'p50_ms'),
  latencyColumn('p99', 'p99_ms'),
  latencyColumn('Max', 'max_ms'),
];
