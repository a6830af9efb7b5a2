import {
  formatSettingValue,
  getSetting,
  isSecretSetting,
  SETTING_NAMES,
  toCliFlag,
  toEnvVarName,
} from '../../../src/server/config/settings.ts';
import { inlineCode, markdownTable, toSentence } from './markdown.ts';

const SELF_EXPLANATORY_PLACEHOLDERS: ReadonlySet<string> = new Set(['PATH', 'true|false']);

/** Renders a table with one row per setting, in the order of `xcron serve --help`. */
export function renderSettingsTable(): string {
  const rows = SETTING_NAMES.map((name) => {
    const { placeholder, allowed, fallback, help } = getSetting(name);
    // Secrets have no flag.
    const names = isSecretSetting(name) ? [toEnvVarName(name)] : [toCliFlag(name), toEnvVarName(name)];
    const allowedNote = SELF_EXPLANATORY_PLACEHOLDERS.has(placeholder) ? '' : ` Allowed: ${allowed}.`;
    const formatted = formatSettingValue(name, fallback);
    const defaultValue = /^\(.*\)$/.test(formatted) ? '' : inlineCode(formatted);
    return [names.map(inlineCode).join(' '), `${toSentence(help)}${allowedNote}`, defaultValue];
  });
  return markdownTable(['setting', 'description', 'default'], rows);
}
