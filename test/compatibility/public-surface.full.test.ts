import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ADMIN_OPERATIONS } from '../../src/api/admin/operations.ts';
import { ERROR_CATALOGUE, ERROR_CODES } from '../../src/api/http/responses/error-catalogue.ts';
import { API_ROUTES } from '../../src/api/http/routes/api-routes.ts';
import { createMetricsRegistry } from '../../src/api/http/routes/monitoring/metrics.ts';
import { buildProgram } from '../../src/cli/program.ts';
import { SETTING_NAMES, toEnvVarName } from '../../src/server/config/settings.ts';
import { openTypeReader } from './type-reader.ts';

const listRoutes = () =>
  API_ROUTES.map(({ method, path, query }) => {
    const parameters = Object.keys(query?.properties ?? {}).sort();
    return `route ${method} ${path} ${parameters.join(' ')}`.trimEnd();
  });

function listCommands(command, parent = 'command') {
  const path = `${parent} ${command.name()}`;
  const flags = command.options.flatMap(({ short, long }) => [short ?? [], long ?? []].flat()).sort();
  return [
    [path, ...command.aliases(), ...flags].join(' '),
    ...command.commands.flatMap((sub) => listCommands(sub, path)),
  ];
}

const listMetrics = () =>
  createMetricsRegistry({}, '', { dataDirectory: '.', certificateExpiresAtMs: () => null })
    .getMetricsAsArray()
    .filter(({ name }) => name.startsWith('xcron_'))
    .map(({ name, type }) => `metric ${name} ${type}`);

function listPackageExports() {
  const { exports } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
  const types = openTypeReader();
  try {
    return Object.entries(exports).flatMap(([entry, file]) =>
      types.listExportNames(file).map((name) => `export xcron${entry.slice(1)} ${name}`),
    );
  } finally {
    types.close();
  }
}

// Names may be added to the snapshot. A released name is never removed from it.
test('routes, commands, flags, settings, metrics, error codes and package exports keep their names', (t) => {
  const lines = [
    ...listRoutes(),
    ...ADMIN_OPERATIONS.map(({ name }) => `operation ${name}`),
    ...listCommands(buildProgram(async () => {}, { out() {}, err() {} })),
    ...SETTING_NAMES.map((name) => `setting ${toEnvVarName(name)}`),
    ...listMetrics(),
    ...ERROR_CODES.map((code) => `error ${code} ${ERROR_CATALOGUE[code].status} ${ERROR_CATALOGUE[code].number}`),
    ...listPackageExports(),
  ];
  t.assert.fileSnapshot(lines.sort(), join(import.meta.dirname, 'public-surface.snap.txt'), {
    serializers: [(all) => `${all.join('\n')}\n`],
  });
});
