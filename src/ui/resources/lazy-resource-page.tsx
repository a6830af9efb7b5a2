import { useEffect, useState } from 'preact/hooks';
import { Alert } from '../components/alert.tsx';
import { LoadingPage } from '../components/placeholders.tsx';
import type { ResourcePageProps } from './resource-page.tsx';

type ResourceModule = typeof import('./resource-page.tsx');

/** Loads the code of the resource pages on first use, which keeps it out of the dashboard's initial load. */
export function LazyResourcePage(props: ResourcePageProps) {
  const [module, setModule] = useState<ResourceModule | 'failed' | null>(null);
  useEffect(() => {
    import('./resource-page.tsx').then(setModule, () => setModule('failed'));
  }, []);
  if (module === null) return <LoadingPage title="Loading" />;
  if (module !== 'failed') return <module.ResourcePage {...props} />;
  return (
    <Alert kind="bad" title="The page could not be loaded">
      The node is unreachable or has been upgraded. Reload the page.
    </Alert>
  );
}
