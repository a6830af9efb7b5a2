import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { machines } from '../../machines/all.ts';
import { renderMachinesPage, updateDiagrams } from '../../machines/mermaid.ts';
import { renderCommandSections } from './commands.ts';
import { renderErrorsPage } from './errors.ts';
import { renderMetricsTable } from './metrics.ts';
import { renderRequestSections } from './requests.ts';
import { renderResponseTypes } from './response-types.ts';
import { renderSettingsTable } from './settings.ts';

/**
 * The generators of the doc sections that are derived from the code (settings, commands, requests, errors and state
 * machines). Some pages are generated entirely; others have generated sections between `<!-- made:NAME -->` and `<!--
 * /made -->`.
 */
const GENERATORS: Readonly<Record<string, () => string>> = {
  commands: renderCommandSections,
  metrics: renderMetricsTable,
  requests: renderRequestSections,
  settings: renderSettingsTable,
};
const GENERATED_SECTION = /(<!-- made:([a-z-]+) -->\n)[\s\S]*?(<!-- \/made -->)/g;
const ROOT = join(import.meta.dirname, '..', '..');

export const pathOf = (page: string): string => join(ROOT, page);

/** Returns the up-to-date content of every page that has generated sections, and of the generated response types. */
export function generatePages(): ReadonlyMap<string, string> {
  const pages = new Map([
    ['docs/errors.md', renderErrorsPage()],
    ['docs/machines.md', renderMachinesPage(machines)],
    ...renderResponseTypes(ROOT),
  ]);
  for (const page of ['ops/runbook.md', ...globSync('docs/*.md', { cwd: ROOT }).sort()]) {
    if (pages.has(page)) continue;
    const text = readFileSync(pathOf(page), 'utf8');
    const generated = updateDiagrams(fillGeneratedSections(text, page), machines);
    if (generated !== text || /<!-- (?:made|diagram):/.test(text)) pages.set(page, generated);
  }
  return pages;
}

const fillGeneratedSections = (text: string, page: string): string =>
  text.replace(GENERATED_SECTION, (_, begin: string, name: string, end: string) => {
    const generate = GENERATORS[name];
    if (generate === undefined)
      throw new Error(`${page} has a place for "${name}"; there are ${Object.keys(GENERATORS).join(', ')}`);
    return `${begin}${generate()}\n${end}`;
  });
