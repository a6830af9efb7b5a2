import type { SettingRule, SettingTable } from '../../../src/cli/import/setting-table.ts';
import { inlineCode, markdownTable, toSentence } from './markdown.ts';

/** Renders the defaults and the settings of an import source for its migration page. */
export function renderImportTable({ defaults, settings }: SettingTable): string {
  const defaultRows = defaults.map(({ name, handling, effect }) => [name, handling, formatEffect(effect)]);
  const settingRows = settings.map((rule) => [formatNames(rule), rule.handling, formatEffect(rule.effect)]);
  return [
    markdownTable(['Default', 'Handling', 'In xcron'], defaultRows),
    markdownTable(['Setting', 'Handling', 'In xcron'], settingRows),
  ].join('\n\n');
}

const formatEffect = (effect: string): string => (effect.startsWith('xcron') ? `${effect}.` : toSentence(effect));

function formatNames({ scope, names }: SettingRule): string {
  const list = names
    .map((name) => (name === '*' ? 'Anything else' : inlineCode(name.replace('[*', '[1…]'))))
    .join(', ');
  return scope === '' ? list : `${list} in ${inlineCode(scope)}`;
}
