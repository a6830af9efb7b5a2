interface Panel {
  readonly title: string;
  readonly targets?: readonly { readonly expr: string }[];
}
interface Variable {
  readonly name: string;
  readonly query: string | { readonly query: string };
}
interface Dashboard {
  readonly panels: readonly Panel[];
  readonly templating: { readonly list: readonly Variable[] };
}

/** Returns all queries of the Grafana dashboard, including those that populate its variables. */
export function dashboardExpressions({ panels, templating }: Dashboard): readonly { title: string; expr: string }[] {
  const panelQueries = panels.flatMap(({ title, targets = [] }) => targets.map(({ expr }) => ({ title, expr })));
  const variableQueries = templating.list.flatMap(({ name, query }) =>
    typeof query === 'string' ? [] : [{ title: `variable ${name}`, expr: query.query }],
  );
  return [...panelQueries, ...variableQueries];
}

/** Substitutes the dashboard variables in a query, as Grafana does before sending it. */
export const substituteGrafanaVariables = (expr: string): string =>
  expr.replaceAll('$__rate_interval', '1m').replaceAll('$job', 'xcron').replaceAll('$instance', '.*');
