import { render } from 'preact';
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import { parseWorkerTarget } from '../tasks/callbacks/receiver.ts';
import { ClusterPage } from './cluster/cluster-page.tsx';
import { ClusterStatusMonitor, ClusterStatusProvider } from './cluster/cluster-status-provider.tsx';
import { PageLayout } from './components/layout.tsx';
import { LinkedTask } from './components/linked-task.tsx';
import { useSelectedNamespace } from './components/namespace.tsx';
import { RequireEditor, RoleProvider } from './components/permission.tsx';
import { handleUrlChange, restoreScrollPosition, trackScrollPositions } from './components/scroll-position.ts';
import type { NavSection } from './components/sidebar.tsx';
import { useDisplayZone } from './components/time-zone.ts';
import { useTitle } from './components/title.ts';
import { OverviewPage } from './overview/overview-page.tsx';
import { createPageContext, type PageContext } from './page.ts';
import { LazyResourcePage } from './resources/lazy-resource-page.tsx';
import { findTaskId, parseRoute, type Route } from './route.ts';
import { RunPage } from './runs/run-page.tsx';
import { RunsPage } from './runs/runs-page.tsx';
import { GlobalSearch } from './search/search.tsx';
import { EditTaskPage, NewTaskPage } from './tasks/editor/task-editor.tsx';
import { TaskList } from './tasks/list/task-list.tsx';
import { TaskPage } from './tasks/task-page.tsx';

/** The title is null for the pages of a single task or resource, which use its name as the document title. */
const PAGES: Readonly<Record<Route['page'], { readonly section: NavSection | null; readonly title: string | null }>> = {
  now: { section: 'now', title: 'Overview' },
  tasks: { section: 'tasks', title: 'Tasks' },
  task: { section: 'tasks', title: null },
  run: { section: 'tasks', title: null },
  edit: { section: 'tasks', title: null },
  new: { section: 'tasks', title: 'New task' },
  jobs: { section: 'jobs', title: 'Jobs' },
  runs: { section: 'runs', title: 'Runs' },
  targets: { section: 'targets', title: 'Targets' },
  target: { section: 'targets', title: null },
  workers: { section: 'workers', title: 'Workers' },
  limits: { section: 'limits', title: 'Limits' },
  limit: { section: 'limits', title: null },
  calendars: { section: 'calendars', title: 'Calendars' },
  calendar: { section: 'calendars', title: null },
  failed: { section: 'runs', title: 'Failures' },
  missed: { section: 'runs', title: 'Missed' },
  cluster: { section: 'cluster', title: 'Cluster' },
  nowhere: { section: null, title: 'Page not found' },
};

function Dashboard({ page }: { readonly page: PageContext }) {
  const [route, setRoute] = useState(() => parseRoute(location.hash));
  useEffect(() => {
    const onHashChange = (): void => {
      handleUrlChange();
      setRoute(parseRoute(location.hash));
    };
    addEventListener('hashchange', onHashChange);
    return () => removeEventListener('hashchange', onHashChange);
  }, []);
  useLayoutEffect(restoreScrollPosition, [route]);
  useTitle(PAGES[route.page].title);
  // Re-renders all timestamps when the user selects another time zone.
  useDisplayZone();
  // A page starts anew in another namespace, so that it never shows the data of the previous one.
  const namespace = useSelectedNamespace();
  const isWorkerPage = route.page === 'target' && parseWorkerTarget(route.name) !== null;
  return (
    <RoleProvider page={page}>
      <ClusterStatusProvider>
        <PageLayout page={page} section={isWorkerPage ? 'workers' : PAGES[route.page].section}>
          <ClusterStatusMonitor page={page} />
          <LinkedTask client={page.client} taskId={findTaskId(route)}>
            <Content key={namespace} page={page} route={route} />
          </LinkedTask>
          <GlobalSearch page={page} />
        </PageLayout>
      </ClusterStatusProvider>
    </RoleProvider>
  );
}

function Content({ page, route }: { readonly page: PageContext; readonly route: Route }) {
  switch (route.page) {
    case 'now':
      return <OverviewPage page={page} />;
    case 'tasks':
      return <TaskList page={page} filter={route.filter} cursors={route.cursors} />;
    case 'task':
      return <TaskPage key={route.taskId} page={page} taskId={route.taskId} />;
    case 'run':
      return <RunPage key={`${route.taskId}/${route.run}`} page={page} taskId={route.taskId} run={route.run} />;
    case 'runs':
    case 'failed':
    case 'missed':
      return <RunsPage key={route.page} page={page} view={route.page} filter={route.filter} cursors={route.cursors} />;
    case 'edit':
      return (
        <RequireEditor>
          <EditTaskPage key={route.taskId} page={page} taskId={route.taskId} />
        </RequireEditor>
      );
    case 'new':
      return (
        <RequireEditor>
          <NewTaskPage key={route.like ?? ''} page={page} like={route.like} />
        </RequireEditor>
      );
    case 'jobs':
    case 'targets':
    case 'target':
    case 'workers':
    case 'limits':
    case 'limit':
    case 'calendars':
    case 'calendar':
      return <LazyResourcePage page={page} route={route} />;
    case 'cluster':
      return <ClusterPage page={page} />;
    default:
      return (
        <>
          <h1>Page not found</h1>
          <p>
            There is no page at this address. <a href="#/tasks?jobs=true">Show all tasks</a>
          </p>
        </>
      );
  }
}

trackScrollPositions();
const root = document.getElementById('page');
if (root !== null) render(<Dashboard page={createPageContext(location.href)} />, root);
