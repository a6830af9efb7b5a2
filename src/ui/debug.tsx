import { render } from 'preact';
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
        <DebuggerPage page={page} inspector={<Inspector page={page} />} />
        <GlobalSearch page={page} />
      </RoleProvider>
    ),
    root,
  );
