import { getTargetOrigin } from '../../tasks/callbacks/target-filter.ts';
import type { PageContext } from '../page.ts';
import type { Route } from '../route.ts';
import { CalendarList, CalendarPage } from './calendar-pages.tsx';
import { JobList } from './job-list.tsx';
import { LimitList, LimitPage } from './limit-pages.tsx';
import { TargetList } from './target-list.tsx';
import { TargetPage } from './target-page.tsx';

export interface ResourcePageProps {
  readonly page: PageContext;
  readonly route: Extract<Route, { page: 'jobs' | 'targets' | 'workers' | 'limits' | 'calendars' } | { name: string }>;
}

export function ResourcePage({ page, route }: ResourcePageProps) {
  switch (route.page) {
    case 'jobs':
      return <JobList page={page} />;
    case 'targets':
    case 'workers':
      return <TargetList page={page} kind={route.page} />;
    case 'target':
      // An incident may link to a single path, which is shown on the page of its origin.
      return <TargetPage key={route.name} page={page} target={getTargetOrigin(route.name)} />;
    case 'limits':
      return <LimitList page={page} />;
    case 'limit':
      return <LimitPage key={route.name} page={page} name={route.name} />;
    case 'calendars':
      return <CalendarList page={page} />;
    case 'calendar':
      return <CalendarPage key={route.name} page={page} name={route.name} />;
  }
}
