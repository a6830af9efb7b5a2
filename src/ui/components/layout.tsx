import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { RequestProblem } from '../api/problem.ts';
import type { Session } from '../api/session.ts';
import { isStandaloneFile } from '../page.ts';
import { openSearch } from '../search/open-search.ts';
import { Button } from './button.tsx';
import { FormField } from './field.tsx';
import { KeyboardHelp } from './keyboard-help.tsx';
import { nextTheme, parseTheme, type Theme } from './theme.ts';
import { formatDisplayZoneName, setDisplayZone, useDisplayZone } from './time-zone.ts';

interface PageLayoutProps {
  readonly session: Session;
  readonly section: NavSection | null;
  /** For pages that need the full width of the window. */
  readonly wide?: boolean;
  readonly children: ComponentChildren;
}

/** The layout of every page: the header, and the sign-in form if the node requires a token. */
export function PageLayout({ session, section, wide = false, children }: PageLayoutProps) {
  const [, redraw] = useState(0);
  useEffect(() => session.subscribe(() => redraw((times) => times + 1)), [session]);
  const refusal = session.refusal();
  return (
    <div class={wide ? 'wide' : undefined}>
      <button type="button" class="skip button" onClick={skipToContent}>
        Skip to the content
      </button>
      <Header section={section} session={session} />
      <main id="content" class="content" tabIndex={-1}>
        {refusal === null ? children : <SignIn session={session} refusal={refusal} />}
      </main>
    </div>
  );
}

/** The skip link is a button, because a real link would change the URL fragment, which selects the page. */
function skipToContent(): void {
  document.getElementById('content')?.focus();
}

export type NavSection = 'now' | 'tasks' | 'failed' | 'cluster' | 'debugger' | 'sandbox';

const LINKS: readonly (readonly [section: NavSection, name: string, href: string])[] = [
  ['now', 'Now', './#/'],
  ['tasks', 'Tasks', './#/tasks'],
  ['failed', 'Failures', './#/failed'],
  ['cluster', 'Cluster', './#/cluster'],
  ['debugger', 'Debugger', './debug'],
];

function Header({ section, session }: { readonly section: NavSection | null; readonly session: Session }) {
  return (
    <header class="header">
      <div class="header-row">
        <a class="brand" {...(isStandaloneFile ? {} : { href: './#/' })}>
          <img src="./icon.svg" alt="" width="24" height="24" />
          xcron
        </a>
        <nav aria-label="Pages">
          <ul class="nav">
            {(isStandaloneFile ? [] : LINKS).map(([name, title, href]) => (
              <li key={name}>
                <a href={href} aria-current={name === section ? 'page' : undefined}>
                  {title}
                </a>
              </li>
            ))}
          </ul>
        </nav>
        {!session.isSignedIn() ? null : (
          <Button kind="plain" onClick={session.signOut}>
            Sign out
          </Button>
        )}
        <div class="header-tools">
          {isStandaloneFile ? null : (
            <Button kind="plain" onClick={() => openSearch('')}>
              <span class="small">Search</span>
            </Button>
          )}
          <ZoneSwitch />
          <ThemeSwitch />
          {isStandaloneFile || section === 'debugger' || section === 'sandbox' ? null : <KeyboardHelp />}
        </div>
      </div>
    </header>
  );
}

/** Shows the display time zone, and toggles all pages between local time and UTC. */
function ZoneSwitch() {
  const zone = useDisplayZone();
  const name = formatDisplayZoneName(Date.now());
  const other = zone === 'utc' ? 'local' : 'utc';
  const label = zone === 'utc' ? 'UTC' : `Local time (${name})`;
  return (
    <Button
      kind="plain"
      onClick={() => setDisplayZone(other)}
      label={`${label}: show ${other === 'utc' ? 'UTC' : 'local time'}`}
    >
      <span class="small">{label}</span>
    </Button>
  );
}

const THEME_ICONS: Readonly<Record<Theme, string>> = { system: '◐', light: '☀', dark: '☾' };
const THEME_KEY = 'xcron-theme';

function ThemeSwitch() {
  const [theme, setTheme] = useState(() => parseTheme(document.documentElement.dataset.theme));
  const choose = (): void => {
    const next = nextTheme(theme);
    if (next === 'system') delete document.documentElement.dataset.theme;
    else document.documentElement.dataset.theme = next;
    try {
      if (next === 'system') localStorage.removeItem(THEME_KEY);
      else localStorage.setItem(THEME_KEY, next);
    } catch {
      // If the browser blocks storage, the theme lasts only while the page is open.
    }
    setTheme(next);
  };
  return (
    <Button kind="plain" onClick={choose} label={`Theme: ${theme}. Choose ${nextTheme(theme)}`}>
      <span aria-hidden="true">{THEME_ICONS[theme]}</span>
    </Button>
  );
}

function SignIn({ session, refusal }: { readonly session: Session; readonly refusal: RequestProblem }) {
  const [token, setToken] = useState('');
  return (
    <form
      class="card sign-in"
      onSubmit={(event) => {
        event.preventDefault();
        if (token.trim() !== '') session.signIn(token);
      }}
    >
      <div class="card-body">
        <h1>Sign in</h1>
        <p role="alert">
          <strong>{refusal.title}.</strong> {refusal.detail}
        </p>
        <FormField
          label="API token"
          hint="The token is stored only in the open tabs of this browser, until you close them."
        >
          {(control) => (
            <input
              {...control}
              type="password"
              autocomplete="off"
              spellcheck={false}
              value={token}
              onInput={(event) => setToken(event.currentTarget.value)}
            />
          )}
        </FormField>
        <Button kind="main" submits disabled={token.trim() === ''}>
          Sign in
        </Button>
      </div>
    </form>
  );
}
