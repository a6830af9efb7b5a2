import {
  cliFlagOf,
  envVariableOf,
  formatSettingValue,
  getSetting,
  isSecretSetting,
  SETTING_NAMES,
} from '../../src/cli/serve/settings.ts';
import { code, sentence, table } from './markdown.ts';

const SAID_BY_THE_MEANING: ReadonlySet<string> = new Set(['PATH', 'true|false']);

/** A row for each setting, in the order of `xcron serve --help`. */
export function settingsTable(): string {
  const rows = SETTING_NAMES.map((name) => {
    const { placeholder, allowed, fallback, help } = getSetting(name);
    // Secrets have no flag.
    const names = isSecretSetting(name) ? [envVariableOf(name)] : [cliFlagOf(name), envVariableOf(name)];
    const more = SAID_BY_THE_MEANING.has(placeholder) ? '' : ` Allowed: ${allowed}.`;
    const shown = formatSettingValue(name, fallback);
    const standard = /^\(.*\)$/.test(shown) ? '' : code(shown);
    return [names.map(code).join(' '), `${sentence(help)}${more}`, standard];
  });
  return table(['setting', 'meaning', 'default'], rows);
}
