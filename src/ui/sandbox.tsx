import { render } from 'preact';
import { createPageContext } from './page.ts';
import { restoreDisplayZone } from './parts/time-zone.ts';
import { SandboxPage } from './sandbox/sandbox-page.tsx';

restoreDisplayZone();
const root = document.getElementById('page');
if (root !== null) render(<SandboxPage page={createPageContext(location.href)} />, root);
