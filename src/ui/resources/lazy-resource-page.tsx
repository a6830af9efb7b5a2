import { Alert } from '../components/alert.tsx';
import { LoadingPage } from '../components/placeholders.tsx';
import { useModule } from '../components/use-module.ts';
import type { ResourcePageProps } from './resource-page.tsx';

const loadPages = () => import('./resource-page.tsx');

/** Loads the code of the resource pages on first use, which keeps it out of the dashboard's initial load. */
export function LazyResourcePage(props: ResourcePageProps) {
  const module = useModule(loadPages);
  if (module === null) return <LoadingPage title="Loading" />;
  if (module !== 'failed') return <module.ResourcePage {...props} />;
  return (
    <Alert kind="bad" title="The page could not be loaded">
      The node is unreachable or has been upgraded. Reload the page.
    </Alert>
  );
}
