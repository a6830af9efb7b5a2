import { render } from 'preact';
import { ClusterStatusMonitor, ClusterStatusProvider } from './cluster/cluster-status-provider.tsx';
import { RoleProvider } from './components/permission.tsx';
import { DebuggerPage } from './debugger/debugger-page.tsx';
import { Inspector } from './debugger/inspector/inspector.tsx';
import { createPageContext, isStandaloneFile } from './page.ts';
import { GlobalSearch } from './search/search.tsx';

const root = document.getElementById('page');
const page = createPageContext(location.href);
if (root !== null)
  render(
    isStandaloneFile ? (
      <DebuggerPage page={page} />
    ) : (
      <RoleProvider page={page}>
        <ClusterStatusProvider>
          <DebuggerPage
            page={page}
            banner={<ClusterStatusMonitor page={page} />}
            inspector={<Inspector page={page} />}
          />
        </ClusterStatusProvider>
        <GlobalSearch page={page} />
      </RoleProvider>
    ),
    root,
  );
