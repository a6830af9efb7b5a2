import { render } from 'preact';
import { DebuggerPage } from './debug/debugger-page.tsx';
import { createPageContext, isSingleFile } from './page.ts';
import { RoleProvider } from './parts/permission.tsx';
import { restoreDisplayZone } from './parts/time-zone.ts';
import { GlobalSearch } from './search/search.tsx';

restoreDisplayZone();
const root = document.getElementById('page');
const page = createPageContext(location.href);
if (root !== null)
  render(
    <>
      <DebuggerPage page={page} />
      {isSingleFile ? null : (
        <RoleProvider client={page.client}>
          <GlobalSearch page={page} />
        </RoleProvider>
      )}
    </>,
    root,
  );
