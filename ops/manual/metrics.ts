import { createMetricsRegistry } from '../../src/http/routes/metrics.ts';
import type { SchedulerNode } from '../../src/node/api.ts';
import { inlineCode, markdownTable } from './markdown.ts';

/**
 * Generates the table of xcron's own metrics. Only names and descriptions are needed, so the registry gets no real
 * node.
 */
export function renderMetricsTable(): string {
  const metrics = createMetricsRegistry({} as SchedulerNode, '', {
    dataDirectory: '.',
    certificateExpiresAtMs: null,
  }).getMetricsAsArray() as unknown as readonly {
    readonly name: string;
    readonly type: string;
    readonly help: string;
  }[];
  const own = metrics.filter(({ name }) => name.startsWith('xcron_'));
  return markdownTable(
    ['metric', 'type', 'meaning'],
    own.map(({ name, type, help }) => [inlineCode(name), type, help]),
  );
}
