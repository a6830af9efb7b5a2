import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { machines } from '../../machines/all.ts';
import { renderMachinesPage, updateDiagrams } from '../../machines/mermaid.ts';
import { commandSections } from './commands.ts';
import { errorsPage } from './errors.ts';
import { metricsTable } from './metrics.ts';
import { requestSections } from './requests.ts';
import { settingsTable } from './settings.ts';

/**
 * Settings, commands, requests, errors and state machines in the manual come from the code. Some pages are made of it
 * completely, and others have parts between `<!-- made:NAME -->` and `<!-- /made -->`.
 */
const PARTS: Readonly<Record<string, () => string>> = {
  commands: commandSections,
  metrics: metricsTable,
  requests: requestSections,
  settings: settingsTable,
};
const PLACE = /(<!-- made:([a-z-]+) -->\n)[\s\S]*?(<!-- \/made -->)/g;
const ROOT = join(import.meta.dirname, '..', '..');

export const pathOf = (page: string): string => join(ROOT, page);

/** All pages with such parts, as they should be now. */
export function madePages(): ReadonlyMap<string, string> {
  const pages = new Map([
    ['docs/errors.md', errorsPage()],
    ['docs/machines.md', renderMachinesPage(machines)],
  ]);
  for (const page of ['ops/runbook.md', ...globSync('docs/*.md', { cwd: ROOT }).sort()]) {
    if (pages.has(page)) continue;
    const text = readFileSync(pathOf(page), 'utf8');
    const made = updateDiagrams(withParts(text, page), machines);
    if (made !== text || /<!-- (?:made|diagram):/.test(text)) pages.set(page, made);
  }
  return pages;
}

const withParts = (text: string, page: string): string =>
  text.replace(PLACE, (_, begin: string, name: string, end: string) => {
    const make = PARTS[name];
    if (make === undefined)
      throw new Error(`${page} has a place for "${name}"; there are ${Object.keys(PARTS).join(', ')}`);
    return `${begin}${make()}\n${end}`;
  });
