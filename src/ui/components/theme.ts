/**
 * The theme that the user selected in this browser; `system` means no selection. public/theme.js applies it before the
 * first paint.
 */
export type Theme = 'system' | 'light' | 'dark';

const THEMES: readonly Theme[] = ['system', 'light', 'dark'];

export const nextTheme = (theme: Theme): Theme => THEMES[(THEMES.indexOf(theme) + 1) % THEMES.length] ?? 'system';

export const parseTheme = (text: string | null | undefined): Theme =>
  text === 'light' || text === 'dark' ? text : 'system';
