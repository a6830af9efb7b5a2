/**
 * A keyboard shortcut. Shortcuts use no modifier keys, so the user can disable them, and they are ignored while the
 * user types.
 */
export interface Shortcut {
  /** One key, or a sequence of two keys separated by a space. */
  readonly keys: string;
  readonly description: string;
  readonly url?: string;
}

export const SHORTCUTS: readonly Shortcut[] = [
  { keys: 'g n', description: 'Overview', url: '#/' },
  { keys: 'g t', description: 'Tasks', url: '#/tasks' },
  { keys: 'g j', description: 'Jobs', url: '#/jobs' },
  { keys: 'g r', description: 'Runs', url: '#/runs' },
  { keys: 'g f', description: 'Failures', url: '#/failed' },
  { keys: 'g c', description: 'Cluster', url: '#/cluster' },
  { keys: 'n', description: 'New task', url: '#/new' },
  { keys: '/', description: 'Search for tasks, runs and actions (also Ctrl K or ⌘K)' },
  { keys: 'u', description: 'Switch between local time and UTC' },
  { keys: '?', description: 'Show this list' },
];

const SEQUENCE_TIMEOUT_MS = 1_500;

/**
 * Creates a function that matches key presses to shortcuts. It uses `nowMs` to decide whether two keys form a sequence.
 */
export function createShortcutMatcher(): (key: string, nowMs: number) => Shortcut | null {
  let first: { readonly key: string; readonly atMs: number } | null = null;
  return (key, nowMs) => {
    const isSecond = first !== null && nowMs - first.atMs < SEQUENCE_TIMEOUT_MS;
    const keys = isSecond ? `${first?.key} ${key}` : key;
    const found = SHORTCUTS.find((shortcut) => shortcut.keys === keys) ?? null;
    first =
      found === null && SHORTCUTS.some((shortcut) => shortcut.keys.startsWith(`${key} `)) ? { key, atMs: nowMs } : null;
    return found;
  };
}
