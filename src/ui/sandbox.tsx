import { render } from 'preact';
import { restoreDisplayZone } from './components/time-zone.ts';
import { createPageContext } from './page.ts';
import { SandboxPage } from './sandbox/sandbox-page.tsx';

restoreDisplayZone();
const root = document.getElementById('page');
if (root !== null) render(<SandboxPage page={createPageContext(location.href)} />, root);
