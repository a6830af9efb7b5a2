import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { machines } from '../../../machines/all.ts';
import { renderMachinesPage, updateDiagrams } from '../../../machines/mermaid.ts';
import { CRONTAB_SETTINGS } from '../../../src/cli/import/import-file.ts';
import { KUBERNETES_SETTINGS } from '../../../src/cli/import/kubernetes-settings.ts';
import { SYSTEMD_SETTINGS } from '../../../src/cli/import/systemd-settings.ts';
import { renderCommandSections } from './commands.ts';
import { renderErrorsPage } from './errors.ts';
import { recordExamples } from './examples.ts';
import { renderImportTable } from './import-tables.ts';
import { renderAlertsTable, renderMetricsTable } from './metrics.ts';
import { renderNatsOperations, renderNatsSubjects } from './nats-operations.ts';
import { renderRequestSections } from './requests.ts';
import { RESPONSE_TYPES_PATH, renderResponseTypes } from './response-types.ts';
import { renderSettingsTable } from './settings.ts';

/**
 * The generators of the doc sections that are derived from the code (settings, commands, requests, errors and state
 * machines). Some pages are generated entirely; others have generated sections between `<!-- made:NAME -->` and `<!--
 * /made -->`.
 */
const GENERATORS: Readonly<Record<string, () => string | Promise<string>>> = {
  alerts: () => renderAlertsTable(readFileSync(pathOf('ops/prometheus/alerts.yaml'), 'utf8')),
  commands: renderCommandSections,
  'import-cron': () => renderImportTable(CRONTAB_SETTINGS),
  'import-kubernetes': () => renderImportTable(KUBERNETES_SETTINGS),
  'import-systemd': () => renderImportTable(SYSTEMD_SETTINGS),
  metrics: renderMetricsTable,
  'nats-operations': renderNatsOperations,
  'nats-subjects': renderNatsSubjects,
  requests: async () => renderRequestSections(await recordExamples()),
  settings: renderSettingsTable,
};
const GENERATED_SECTION = /(<!-- made:([a-z-]+) -->\n)[\s\S]*?(<!-- \/made -->)/g;
const ROOT = join(import.meta.dirname, '..', '..', '..');

export const pathOf = (page: string): string => join(ROOT, page);

/** Returns the up-to-date content of every page that has generated sections, and of the generated response types. */
export async function generatePages(): Promise<ReadonlyMap<string, string>> {
  const pages = new Map([
    ['docs/errors.md', renderErrorsPage()],
    ['docs/contributing/state-machines.md', renderMachinesPage(machines)],
    [RESPONSE_TYPES_PATH, renderResponseTypes(ROOT)],
  ]);
  for (const page of ['ops/runbook.md', ...globSync('docs/*.md', { cwd: ROOT }).sort()]) {
    if (pages.has(page)) continue;
    const text = readFileSync(pathOf(page), 'utf8');
    const generated = updateDiagrams(await fillGeneratedSections(text, page), machines);
    if (generated !== text || /<!-- (?:made|diagram):/.test(text)) pages.set(page, generated);
  }
  return pages;
}

async function fillGeneratedSections(text: string, page: string): Promise<string> {
  const sections = new Map<string, string>();
  for (const [, , name = ''] of text.matchAll(GENERATED_SECTION)) {
    const generate = GENERATORS[name];
    if (generate === undefined)
      throw new Error(`${page} has the unknown section "${name}"; use one of ${Object.keys(GENERATORS).join(', ')}`);
    sections.set(name, await generate());
  }
  return text.replace(
    GENERATED_SECTION,
    (_, begin: string, name: string, end: string) => `${begin}${sections.get(name)}\n${end}`,
  );
}
