/** Calls every route of the route table that a viewer may call, and gives the responses to a search for leaks. */
import assert from 'node:assert/strict';
import { getRequiredRole } from '../../src/api/http/auth/authorize.ts';
import type { ApiRoute } from '../../src/api/http/route.ts';
import { API_ROUTES } from '../../src/api/http/routes/api-routes.ts';
import { hasRole } from '../../src/tasks/access/grant.ts';
import type { LeakSearch } from './leak-search.ts';

type Values = Readonly<Record<string, string>>;

export interface ViewerReads {
  readonly url: string;
  readonly tokens: readonly string[];
  /** The path parameters of each thing that can be read. */
  readonly subjects: readonly Values[];
  /** The values of the query parameters whose schemas do not list them. */
  readonly queries: Readonly<Record<string, readonly string[]>>;
  /** By path, without the prefix of a namespace. */
  readonly bodies: Readonly<Record<string, readonly object[]>>;
  /** The URLs that contain markers. */
  readonly markedUrls: readonly string[];
  /** A stream is read until it contains this text. */
  readonly endOfStream: string;
}

interface ParameterSchema {
  readonly enum?: readonly string[];
  readonly anyOf?: readonly { readonly const?: string }[];
}

/** A target reports with the token of its callback, and the response is not for a viewer. */
const VIEWER_ROUTES = API_ROUTES.filter(
  (route) => !route.usesReportToken && (route.allowsViewerDryRun || hasRole('viewer', getRequiredRole(route))),
);

const queryOf = (route: ApiRoute) =>
  (route.query ?? {}) as { properties?: Record<string, ParameterSchema>; required?: readonly string[] };

const isStream = (route: ApiRoute): boolean => route.success.contentType === 'text/event-stream';

function listPaths({ path }: ApiRoute, subjects: readonly Values[]): readonly string[] {
  const filled = subjects.map((subject) => path.replace(/\{(\w+)\}/g, (whole, name) => subject[name] ?? whole));
  return [...new Set(filled.filter((one) => !one.includes('{')))];
}

/** Returns the required parameters alone, and with each value of each parameter. */
function listQueries(route: ApiRoute, { queries }: ViewerReads): readonly Values[] {
  if (isStream(route)) return [{ after: 'oldest' }];
  const { properties = {}, required = [] } = queryOf(route);
  const valuesOf = (name: string): readonly string[] =>
    queries[name] ?? properties[name]?.enum ?? properties[name]?.anyOf?.flatMap((one) => one.const ?? []) ?? [];
  const base: Record<string, string> = Object.fromEntries(required.map((name) => [name, valuesOf(name)[0] ?? '']));
  if (route.dryRunIn === 'query') base.dry_run = 'true';
  const names = Object.keys(properties).filter((name) => name !== 'dry_run');
  return [base, ...names.flatMap((name) => valuesOf(name).map((value) => ({ ...base, [name]: value })))];
}

async function call(reads: ViewerReads, route: ApiRoute, token: string, path: string, query: Values, body?: object) {
  const response = await fetch(`${reads.url}${path}?${new URLSearchParams(query)}`, {
    method: route.method,
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    ...(body && { body: JSON.stringify(body) }),
  });
  let text = '';
  for await (const chunk of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
    text += chunk;
    if (isStream(route) && text.includes(reads.endOfStream)) break;
  }
  assert.notEqual(response.status, 500, `${route.method} ${path}: ${text}`);
  return { ok: response.ok, status: response.status, text, headers: JSON.stringify([...response.headers]) };
}

/** A filter that tells a credential from a wrong guess lets a viewer spell it out. */
async function guessMarkers(reads: ViewerReads, route: ApiRoute, search: LeakSearch): Promise<void> {
  const [token = ''] = reads.tokens;
  for (const parameter of ['search', 'target'].filter((name) => queryOf(route).properties?.[name]))
    for (const path of listPaths(route, reads.subjects))
      for (const { name, value } of search.markers) {
        const urls = reads.markedUrls.filter((url) => url.includes(value));
        const guesses = parameter === 'search' ? [value] : urls.map((url) => url.split(value)[0] + value);
        const count = async (guess: string): Promise<number> =>
          JSON.parse((await call(reads, route, token, path, { [parameter]: guess })).text).items?.length ?? 0;
        for (const guess of guesses)
          if ((await count(guess)) > (await count(guess.replace(value, `x9${value.slice(2)}`))))
            search.report(name, `${route.method} ${route.path}?${parameter}= confirms a guess`);
      }
}

/** Returns the routes that neither succeeded nor were forbidden to every token, with the last response. */
export async function readAsViewer(reads: ViewerReads, search: LeakSearch): Promise<readonly string[]> {
  const unsearched: string[] = [];
  for (const route of VIEWER_ROUTES) {
    const place = `${route.method} ${route.path}`;
    const bodies = reads.bodies[route.path.replace('/namespaces/{namespace}', '')] ?? [];
    let failure: string | null = 'the test has no value for a path parameter, or no body';
    for (const path of listPaths(route, reads.subjects))
      for (const query of listQueries(route, reads))
        for (const body of route.method === 'GET' ? [undefined] : bodies) {
          const responses = await Promise.all(
            reads.tokens.map((token) => call(reads, route, token, path, query, body)),
          );
          for (const { text, headers } of responses) search.add(place, text + headers);
          const isSearched = responses.some(({ ok }) => ok) || responses.every(({ status }) => status === 403);
          failure &&= isSearched ? null : `refused with ${responses[0]?.text}`;
        }
    if (failure !== null) unsearched.push(`${place}: ${failure}`);
    await guessMarkers(reads, route, search);
  }
  return unsearched;
}
