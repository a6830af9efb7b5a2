import {
  CalendarClock,
  CalendarDays,
  Cpu,
  Gauge,
  Globe,
  Layers,
  LayoutDashboard,
  ListChecks,
  LogOut,
  type LucideIcon,
  Moon,
  Search,
  Server,
  Sun,
  SunMoon,
  UserRound,
  Workflow,
} from 'lucide-preact';
import { useState } from 'preact/hooks';
import { ConnectionStatus } from '../live/connection-status.tsx';
import { isStandaloneFile, type PageContext } from '../page.ts';
import { openSearch } from '../search/open-search.ts';
import { Button } from './button.tsx';
import { KeyboardHelp } from './keyboard-help.tsx';
import { NamespaceSwitcher } from './namespace.tsx';
import { useLogin, useUser } from './permission.tsx';
import { savePreference } from './preferences.ts';
import { formatDisplayZoneName, setDisplayZone, useDisplayZone } from './time-zone.ts';

const LINK_GROUPS = [
  [
    ['now', 'Overview', './#/', LayoutDashboard],
    ['tasks', 'Tasks', './#/tasks', CalendarClock],
    ['jobs', 'Jobs', './#/jobs', Layers],
    ['runs', 'Runs', './#/runs', ListChecks],
  ],
  [
    ['targets', 'Targets', './#/targets', Globe],
    ['workers', 'Workers', './#/workers', Cpu],
    ['limits', 'Limits', './#/limits', Gauge],
    ['calendars', 'Calendars', './#/calendars', CalendarDays],
  ],
  [
    ['cluster', 'Cluster', './#/cluster', Server],
    ['debugger', 'Debugger', './debug', Workflow],
  ],
] as const;

export type NavSection = (typeof LINK_GROUPS)[number][number][0] | 'sandbox';

/** The navigation, the signed-in user and the display settings. On a narrow screen, it is a bar at the top. */
export function Sidebar({ page, section }: { readonly page: PageContext; readonly section: NavSection | null }) {
  const isDashboard = !isStandaloneFile && section !== 'debugger' && section !== 'sandbox';
  return (
    <header class="sidebar">
      <div class="sidebar-head">
        <a class="brand" {...(isStandaloneFile ? {} : { href: './#/' })}>
          <img src="./icon.svg" alt="" width="22" height="22" />
          xcron
        </a>
        {isDashboard && page.session.refusal() === null ? <ConnectionStatus events={page.events} /> : null}
      </div>
      {isDashboard ? <NamespaceSwitcher client={page.client} /> : null}
      {isStandaloneFile || section === 'sandbox' ? null : (
        <button type="button" class="button search-button" aria-label="Search" onClick={() => openSearch('')}>
          <Search size={14} aria-hidden="true" />
          <span>Search</span>
        </button>
      )}
      <nav aria-label="Pages">
        {(isStandaloneFile ? [] : LINK_GROUPS).map((links) => (
          <ul key={links[0][0]} class="nav">
            {links.map(([name, title, href, Icon]) => (
              <li key={name}>
                <a href={href} aria-current={name === section ? 'page' : undefined}>
                  <Icon size={16} aria-hidden="true" />
                  {title}
                </a>
              </li>
            ))}
          </ul>
        ))}
      </nav>
      <div class="sidebar-tools">
        <ZoneSwitch />
        <ThemeSwitch />
        {isDashboard ? <KeyboardHelp /> : null}
      </div>
      <SignedInUser page={page} />
    </header>
  );
}

function SignedInUser({ page: { session } }: { readonly page: PageContext }) {
  const user = useUser();
  if (useLogin().kind === 'expired' && !session.isSignedIn())
    return (
      <div class="sidebar-user">
        <Button onClick={() => location.reload()}>Sign in again</Button>
      </div>
    );
  if (user === null && !session.isSignedIn()) return null;
  return (
    <div class="sidebar-user">
      <UserRound size={16} aria-hidden="true" />
      {user === null ? null : (
        <p>
          <span class="unseen">Signed in as </span>
          <bdi class="strong">{user.name.replace(/^user:/, '')}</bdi>{' '}
          <span class="quiet small">{user.namespace === null ? user.role : `${user.role} in ${user.namespace}`}</span>
        </p>
      )}
      {session.isSignedIn() ? (
        <Button kind="plain" label="Sign out" onClick={session.signOut}>
          <LogOut size={15} aria-hidden="true" />
        </Button>
      ) : null}
    </div>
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

const THEME_ICONS: Readonly<Record<Theme, LucideIcon>> = { system: SunMoon, light: Sun, dark: Moon };
const THEME_KEY = 'xcron-theme';

function ThemeSwitch() {
  const [theme, setTheme] = useState(() => parseTheme(document.documentElement.dataset.theme));
  const Icon = THEME_ICONS[theme];
  const next = NEXT_THEME[theme];
  const choose = (): void => {
    if (next === 'system') delete document.documentElement.dataset.theme;
    else document.documentElement.dataset.theme = next;
    savePreference(THEME_KEY, next === 'system' ? null : next);
    setTheme(next);
  };
  return (
    <Button kind="plain" onClick={choose} label={`Theme: ${theme}. Choose ${next}`}>
      <Icon size={15} aria-hidden="true" />
    </Button>
  );
}

/**
 * The theme that the user selected in this browser; `system` means no selection. public/theme.js applies it before the
 * first paint.
 */
type Theme = 'system' | 'light' | 'dark';

const NEXT_THEME: Readonly<Record<Theme, Theme>> = { system: 'light', light: 'dark', dark: 'system' };

const parseTheme = (text: string | null | undefined): Theme => (text === 'light' || text === 'dark' ? text : 'system');
