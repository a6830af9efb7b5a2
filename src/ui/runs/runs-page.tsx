import { PageHeader } from '../components/page-header.tsx';
import { type RunView, runsUrl } from '../route.ts';
import { FailureList } from './failure-list.tsx';
import { MissedList } from './missed-list.tsx';
import { RunFilters } from './run-filters.tsx';
import { RunList, type RunListProps } from './run-list.tsx';
import { isValidTargetFilter } from './run-query.ts';

const TABS = [
  ['runs', 'All runs'],
  ['failed', 'Failures'],
  ['missed', 'Missed'],
] as const;
const LISTS = { runs: RunList, failed: FailureList, missed: MissedList };

export function RunsPage({ view: routeView, ...props }: RunListProps & { readonly view: RunView }) {
  const { page, filter } = props;
  // Most missed due times never get a run, so only their own list has them.
  const view = routeView === 'runs' && filter.state === 'skipped' ? 'missed' : routeView;
  const shared = { ...filter, state: '', notifications: '', open: '' };
  const isFiltered = runsUrl({ ...filter, open: '' }) !== runsUrl({});
  const List = LISTS[view];
  return (
    <>
      <PageHeader title="Runs">
        {isFiltered ? (
          <a class="button" href={runsUrl({}, view)}>
            Clear filters
          </a>
        ) : undefined}
      </PageHeader>
      <nav aria-label="Views">
        <ul class="list-tabs">
          {TABS.map(([tab, title]) => (
            <li key={tab}>
              <a href={runsUrl(shared, tab)} aria-current={tab === view ? 'page' : undefined}>
                {title}
              </a>
            </li>
          ))}
        </ul>
      </nav>
      <RunFilters client={page.client} filter={filter} view={view} />
      {isValidTargetFilter(filter.target) ? <List {...props} /> : null}
    </>
  );
}
