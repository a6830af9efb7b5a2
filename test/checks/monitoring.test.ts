import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { stringify } from 'yaml';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { dashboardExpressions, substituteGrafanaVariables } from '../ops/grafana-dashboard.ts';
import { ROOT } from '../support/project-files.ts';
import { findPromtool } from './promtool.ts';

/**
 * Validates the monitoring files with Prometheus's own promtool. test/ops/monitoring.test.ts compares them with what
 * /metrics serves.
 */
const OPS = join(ROOT, 'ops');
const PROMETHEUS = join(OPS, 'prometheus');
const promtool = findPromtool();

function assertPromtoolPasses(...args: readonly string[]): void {
  const { status, stdout, stderr } = spawnSync(promtool, args, { cwd: PROMETHEUS, encoding: 'utf8' });
  assert.equal(status, 0, `promtool ${args.join(' ')}\n${stdout}${stderr}`);
}

describe('the Prometheus configuration', () => {
  test('promtool accepts the scrape configuration', () =>
    assertPromtoolPasses('check', 'config', '--syntax-only', 'prometheus.yaml'));
  test('promtool accepts the alert rules', () => assertPromtoolPasses('check', 'rules', 'alerts.yaml'));
  test('each alert fires on its condition, and none fires for a healthy cluster', () =>
    assertPromtoolPasses('test', 'rules', 'alerts.test.yaml'));
  test('promtool accepts every query of the Grafana dashboard', () => {
    const folder = mkdtempSync(join(tmpdir(), 'xcron-dashboard-'));
    try {
      const queries = dashboardExpressions(JSON.parse(readFileSync(join(OPS, 'grafana', 'xcron.json'), 'utf8')))
        .filter(({ expr }) => !expr.startsWith('label_values('))
        .map(({ expr }, at) => ({ record: `dashboard:query_${at}`, expr: substituteGrafanaVariables(expr) }));
      const file = join(folder, 'queries.yaml');
      writeFileSync(file, stringify({ groups: [{ name: 'dashboard', rules: queries }] }));
      assertPromtoolPasses('check', 'rules', file);
    } finally {
      removeOwn(folder);
    }
  });
});
