import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { createTempDir } from '../../bench/own-servers.ts';
import { sendJson } from '../../harness/client.ts';
import { reservePort } from '../../harness/ports.ts';
import { waitFor } from '../../harness/wait.ts';
import { readProjectFile } from '../../support/project-files.ts';
import { startServer } from '../endpoints/server-process.ts';
import { findPrometheusProgram } from '../promtool.ts';

/** Replaces the two minutes of the rule. */
export const RULE_WINDOW = '6s';

export interface Prometheus {
  /** Resolves once the query has a result. */
  waitUntil(query: string): Promise<void>;
}

function shortenShippedRule(): string {
  const rules: readonly { alert: string; expr: string }[] = parse(readProjectFile('ops/prometheus/alerts.yaml'))
    .groups[0].rules;
  const shortened = rules
    .filter(({ alert }) => alert === 'XcronScheduleUnhealthy')
    .map((rule) => ({ ...rule, expr: rule.expr.replaceAll(/\b2m\b/g, RULE_WINDOW), for: '4s' }));
  return stringify({ groups: [{ name: 'xcron', rules: shortened }] });
}

/** Starts Prometheus. The addresses consist of a host and a port. */
export async function startPrometheus(
  cleanup: AsyncDisposableStack,
  nodeAddresses: readonly string[],
  alertmanagerAddress: string,
): Promise<Prometheus> {
  const folder = createTempDir(cleanup, 'prometheus');
  const file = join(folder, 'prometheus.yaml');
  const configuration = {
    global: { scrape_interval: '2s', evaluation_interval: '1s' },
    rule_files: ['alerts.yaml'],
    scrape_configs: [{ job_name: 'xcron', static_configs: [{ targets: nodeAddresses }] }],
    alerting: { alertmanagers: [{ static_configs: [{ targets: [alertmanagerAddress] }] }] },
  };
  writeFileSync(file, stringify(configuration));
  writeFileSync(join(folder, 'alerts.yaml'), shortenShippedRule());
  const address = `127.0.0.1:${await reservePort()}`;
  await startServer(cleanup, {
    program: findPrometheusProgram('prometheus'),
    args: [`--config.file=${file}`, `--storage.tsdb.path=${join(folder, 'data')}`, `--web.listen-address=${address}`],
    env: { PATH: process.env.PATH },
    readyText: 'Server is ready',
  });
  async function hasResult(query: string): Promise<boolean> {
    const url = `http://${address}/api/v1/query?${new URLSearchParams({ query })}`;
    const { data } = await sendJson<{ data: { result: readonly unknown[] } }>('GET', url);
    return data.result.length > 0;
  }
  return {
    async waitUntil(query) {
      await waitFor(
        () => hasResult(query),
        () => `no result for ${query}`,
      );
    },
  };
}
