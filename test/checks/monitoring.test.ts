import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { stringify } from 'yaml';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { SCHEDULES_PER_NAMESPACE_MAX } from '../../src/node/service/reads/schedule-health.ts';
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
  test('a full namespace keeps the alert of a displaced schedule, and does not delay the recovery of another', () => {
    const folder = mkdtempSync(join(tmpdir(), 'xcron-alerts-'));
    const toSeries = (namespace: string, id: string, values: string) => ({
      series: `xcron_schedule_unhealthy{job="xcron",task_namespace="${namespace}",task_id="${id}"}`,
      values,
    });
    const flood = Array.from({ length: SCHEDULES_PER_NAMESPACE_MAX }, (_, at) =>
      toSeries('search', `${at}`, '_x21 1x9 stale'),
    );
    const expr = 'count by (task_id) (ALERTS{alertname="XcronScheduleUnhealthy",alertstate="firing"})';
    const scenario = {
      interval: '1m',
      input_series: [
        { series: 'xcron_schedule_health_known{job="xcron"}', values: '1x40' },
        toSeries('search', 'displaced', '1x20 stale'),
        toSeries('billing', 'recovered', '1x20 stale'),
        ...flood,
      ],
      promql_expr_test: [
        { expr, eval_time: '30m', exp_samples: [{ labels: '{task_id="displaced"}', value: 1 }] },
        { expr, eval_time: '34m', exp_samples: [] },
      ],
    };
    try {
      const file = join(folder, 'flood.test.yaml');
      writeFileSync(file, stringify({ rule_files: [join(PROMETHEUS, 'alerts.yaml')], tests: [scenario] }));
      assertPromtoolPasses('test', 'rules', file);
    } finally {
      removeOwn(folder);
    }
  });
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
