import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { parse } from 'yaml';
import { QUEUE_KINDS, WAIT_REASONS } from '../../src/tasks/runs/queue-kinds.ts';
import { createTestServer } from '../api/http/test-server.ts';
import { readProjectFile } from '../support/project-files.ts';
import { createQueueStats } from '../support/queue-stats-fixture.ts';
import { dashboardExpressions } from './grafana-dashboard.ts';
import { findUnservedMetrics, parseServedMetrics } from './metric-use.ts';

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly labels: { readonly severity: string };
  readonly annotations: { readonly summary: string; readonly description: string };
}

const alerts: readonly Rule[] = parse(readProjectFile('ops/prometheus/alerts.yaml')).groups[0].rules;
const dashboard = JSON.parse(readProjectFile('ops/grafana/xcron.json'));
const { inject, node } = createTestServer();
for (const kind of QUEUE_KINDS)
  for (const blockedBy of [...WAIT_REASONS, null])
    node.queues.push(createQueueStats({ target: `xcron://${blockedBy}`, kind, blockedBy }));
const served = parseServedMetrics((await inject('GET', '/metrics')).text);
const assertNoProblems = (problems: readonly string[]) => assert.equal(problems.join('\n'), '');

describe('monitoring queries use only metrics that /metrics serves', () => {
  test('the Prometheus alerts reference only metrics and labels that /metrics exports', () => {
    assert.ok(alerts.length > 10);
    assertNoProblems(
      alerts.flatMap(({ alert, expr }) => findUnservedMetrics(expr, served).map((problem) => `${alert}: ${problem}`)),
    );
  });
  test('the Grafana dashboard references only metrics and labels that /metrics exports', () => {
    const expressions = dashboardExpressions(dashboard);
    assert.ok(expressions.length > 20);
    assertNoProblems(
      expressions.flatMap(({ title, expr }) =>
        findUnservedMetrics(expr, served).map((problem) => `${title}: ${problem}`),
      ),
    );
  });
  for (const [expression, problem] of [
    ['rate(xcron_fire_total[5m])', 'xcron_fire_total is not served'],
    ['node_filesystem_avail_bytes{job="node"} < 1', 'node_filesystem_avail_bytes is not served'],
    ['xcron_attempts_total{outcome="failed"}', 'xcron_attempts_total has no label outcome'],
    ['xcron_attempts_total{job="xcron",result=~"failed|timeout"}', 'xcron_attempts_total has no result="timeout"'],
    ['sum by (le) (rate(xcron_lateness_seconds{job="xcron"}[5m]))', 'xcron_lateness_seconds is not served'],
  ] as const) {
    test(`the metric check rejects ${expression}`, () =>
      assert.deepEqual(findUnservedMetrics(expression, served), [problem]));
  }
});

describe('the Prometheus alerts', () => {
  test('every alert has a severity, a summary and a description', () => {
    for (const { alert, labels, annotations } of alerts) {
      assert.match(labels.severity, /^(?:page|ticket)$/, alert);
      assert.ok(annotations.summary.length > 0 && annotations.description.length > 0, alert);
    }
  });
  test('every alert has a promtool test, which npm run verify runs', () => {
    const alertTests = readProjectFile('ops/prometheus/alerts.test.yaml');
    assertNoProblems(alerts.map(({ alert }) => alert).filter((alert) => !alertTests.includes(`alertname="${alert}"`)));
  });
});

test('the Grafana dashboard has a node selector, and panels with unique ids, units and no overlap', () => {
  const names = dashboard.templating.list.map(({ name }: { readonly name: string }) => name);
  assert.deepEqual(names, ['datasource', 'job', 'instance']);
  const taken = new Set<string>();
  for (const { id, type, title, gridPos, fieldConfig } of dashboard.panels) {
    assert.ok(!taken.has(`id ${id}`), title);
    taken.add(`id ${id}`);
    if (type !== 'row') assert.ok(fieldConfig.defaults.unit.length > 0, title);
    for (let x = gridPos.x; x < gridPos.x + gridPos.w; x += 1) {
      for (let y = gridPos.y; y < gridPos.y + gridPos.h; y += 1) {
        assert.ok(!taken.has(`${x},${y}`) && x < 24, `${title} overlaps another panel`);
        taken.add(`${x},${y}`);
      }
    }
  }
});
