/** A metric that a PromQL expression references, to be checked against what /metrics serves. */
interface MetricUse {
  readonly name: string;
  /** For each label, the values that the expression compares it with. Empty if they cannot be listed. */
  readonly labels: ReadonlyMap<string, readonly string[]>;
}

/** Prometheus creates these metrics itself. */
const BUILT_IN_METRICS = new Set(['up', 'ALERTS']);
const SCRAPE_LABELS = new Set(['job', 'instance']);

/** Matches metric names that are followed by a selector, and names with one of xcron's metric prefixes. */
const METRIC_REFERENCE = /\b([a-z_]\w*)\s*\{([^}]*)\}|\b((?:xcron|nodejs|process)_\w+)/g;
const MATCHER = /(\w+)\s*(?:=~|!~|!=|=)\s*"([^"]*)"/g;

function parseMetricUses(expression: string): readonly MetricUse[] {
  return [...expression.matchAll(METRIC_REFERENCE)].map(([, selected, matchers = '', bare]) => ({
    name: selected ?? bare ?? '',
    labels: new Map(
      [...matchers.matchAll(MATCHER)].map(([, label = '', values = '']) => [
        label,
        /^[\w|]+$/.test(values) ? values.split('|') : [],
      ]),
    ),
  }));
}

/** Maps each served metric to its labels, and each label to its served values. */
export type ServedMetrics = ReadonlyMap<string, ReadonlyMap<string, ReadonlySet<string>>>;

export function parseServedMetrics(text: string): ServedMetrics {
  const served = new Map<string, Map<string, Set<string>>>();
  const labelsOf = (name: string) => {
    const labels = served.get(name) ?? new Map<string, Set<string>>();
    served.set(name, labels);
    return labels;
  };
  for (const line of text.split('\n')) {
    // An empty histogram may not have any samples.
    const [, histogram] = /^# TYPE (\w+) histogram$/.exec(line) ?? [];
    if (histogram !== undefined) for (const part of ['bucket', 'sum', 'count']) labelsOf(`${histogram}_${part}`);
    // Some gauges only have a value in certain configurations, such as on a node with HTTPS.
    const [, gauge] = /^# TYPE (\w+) gauge$/.exec(line) ?? [];
    if (gauge !== undefined) labelsOf(gauge);
    const [, name, labels = ''] = /^(\w+)(?:\{(.*)\})? \S+$/.exec(line) ?? [];
    if (name === undefined) continue;
    for (const [, label = '', value = ''] of labels.matchAll(/(\w+)="([^"]*)"/g)) {
      labelsOf(name).set(label, (labelsOf(name).get(label) ?? new Set()).add(value));
    }
    labelsOf(name);
  }
  return served;
}

export function findUnservedMetrics(expression: string, served: ServedMetrics): readonly string[] {
  return parseMetricUses(expression).flatMap(({ name, labels }) => {
    if (BUILT_IN_METRICS.has(name)) return [];
    const known = served.get(name);
    if (known === undefined) return [`${name} is not served`];
    return [...labels]
      .filter(([label]) => !SCRAPE_LABELS.has(label))
      .flatMap(([label, values]) => {
        const found = known.get(label);
        if (found === undefined) return [`${name} has no label ${label}`];
        return values.filter((value) => !found.has(value)).map((value) => `${name} has no ${label}="${value}"`);
      });
  });
}
