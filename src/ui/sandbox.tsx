import { render } from 'preact';
import { createPageContext } from './page.ts';
import { SandboxPage } from './sandbox/sandbox-page.tsx';

const root = document.getElementById('page');
if (root !== null) render(<SandboxPage page={createPageContext(location.href)} />, root);
