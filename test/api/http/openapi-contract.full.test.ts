import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { TSchema } from 'typebox';
import { Compile } from 'typebox/compile';
import { Check } from 'typebox/value';
import { buildOpenApiDocument } from '../../../src/api/http/openapi.ts';
import { ERROR_CATALOGUE, ERROR_CODES } from '../../../src/api/http/responses/error-catalogue.ts';
import { isRecord } from '../../../src/lib/base/is-record.ts';
import { randomizedTest } from '../../support/randomized.ts';
import { SEED_OFFSET } from '../../support/seeds.ts';
import { isThorough } from '../../support/thorough.ts';
import { createManualClock } from './manual-clock.ts';
import { listManualRequests, type ManualRequest } from './manual-requests.ts';
import { mostlyValidValues, type RequestSchema } from './schema-arbitraries.ts';
import { createTestServer, type TestResponse, type TestServer } from './test-server.ts';

/**
 * Contract test for /openapi.json. Requests are generated from the document, most valid and some almost valid, and the
 * document and the server must agree on each one. The published document, which is rewritten for client generators, must
 * allow the valid bodies too, and every request in the manual.
 */

interface Parameter {
  readonly name: string;
  readonly in: 'path' | 'query' | 'header';
  readonly required: boolean;
  readonly schema: RequestSchema;
}

interface DocumentedRoute {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly path: string;
  readonly parameters?: readonly Parameter[];
  readonly requestBody?: {
    readonly required: boolean;
    readonly content: { readonly 'application/json': { readonly schema: RequestSchema } };
  };
  readonly 'x-error-codes': readonly string[];
}

/**
 * Rules that JSON Schema cannot express. Each has a pattern for the server's error, and one for the description that
 * documents it.
 */
const RULES: Readonly<Record<string, readonly [error: RegExp, description: RegExp]>> = {
  'an action takes a whole name': [/\/filter\/name is only a part of/, /The whole name of the task/],
  'type 2 does not repeat': [/format repeats/, /`2` is refused if that repeats/],
  'the data of a callback is in its body': [
    /\/callback\/body is missing, and/,
    /refused in a `callback` without `body`/,
  ],
  'a backfill range parses': [/\/(from|to) must be a duration such as 30d/, /a duration before now/],
  'the time of a chain parses': [/\/at must be a duration such as 30d/, /one of `times`, or its date/],
  'a chain has no body of its own': [/\/body cannot be combined with "chain"/, /It cannot be combined with `body`/],
  'a wait has a maximum': [/\/wait must be a duration of at most 25s/, /at most 25s/],
  'a schedule parses and fires': [
    /^(schedule_refused|instant_past) /,
    /a cron expression|schedule, in the same format as in a task|The schedule, in the same format as the `schedule` field of a task/,
  ],
  'a run belongs to a task': [/\/run requires the parameter task/, /the number of a run of `task`/],
  'a time zone exists': [/^timezone_refused /, /IANA (time zone )?name/],
  'a URL may be called': [/^callback_url_refused /, /absolute http or https URL/],
  'a header can be sent, and xcron does not set it': [
    /^callback_headers_refused /,
    /custom headers|Request headers of the notification/,
  ],
  'an Idempotency-Key identifies one request': [
    /^idempotency_key_reused /,
    /a different request with that key is rejected/,
  ],
  'each task of a bulk request has a key, or none has': [
    /must have one key for each task/,
    /One idempotency key per task/,
  ],
  'a target gets at least one setting': [/there is nothing to set/, /Required without `health_check`/],
  'a health check covers a plain prefix': [/the URL prefix is refused/, /a prefix without query/],
  'a test notification has one recipient': [
    /\/url cannot be combined|\/task .*because only a (task|node) has/,
    /which select a configured URL/,
  ],
  'the headers and signature of a test belong to its URL': [/\/url is required with/, /headers for `url`/],
  'a limit exists': [/^limit_unknown /, /limit that this task shares/],
  'a cursor comes from the previous response': [/^cursor_refused /, /of the previous (page|response)/],
  'an event id comes from the cluster': [/^event_id_refused /, /the event with this id/],
  'a secret exists': [/\/signature secret ".*" does not exist/, /name of the secret/],
  'a duration has bounds': [/ must be (at most|from) \d+\w+/, /\d+m?s to \d+h|at most 24h/],
  'backoff is not above backoff_max': [/\/backoff_max must not be less than backoff/, /up to `backoff_max`/],
  'a task with a deadline reports': [/\/deadline applies only to/, /With `completion: report`/],
  'a priority or a group needs a worker': [/\/(priority|group) applies only to/, /Which task of a worker name/],
  'a group concurrency needs a worker': [/\/group_concurrency applies only to/, /not with `completion: report`/],
  'a success rule needs an HTTP callback': [/\/success_if applies only to/, /response to an HTTP callback/],
  'a merged JSON condition has members, and none is null': [
    /\/success_if\/json must be a non-empty object/,
    /One or more members/,
  ],
  'a new notification needs a URL': [
    /\/on_(failure|success)\/url is required/,
    /An update may omit it if it is already set/,
  ],
  'a range of days begins with the earlier one': [
    /\/except\/\d+ must be a valid day/,
    /a day such as|Excluded days, as a comma-separated list/,
  ],
  'a calendar has days that exist and are not all in the past': [
    /^validation_failed .*(does not exist|are in the past|runs backwards)/,
    /Valid dates.*earlier day first.*in the future/,
  ],
  'patterns leave a future day in a calendar': [/all future events are omitted/, /if no future day remains/],
  'a token expires in the future': [/\/expires_at must be in the future/, /in the future/],
  'a range has its end after its beginning': [/\/to must be later than from/, /The end of the range/],
  'a period is in the past, and its bounds parse': [
    /\/(since|until) must (be a duration|be later than since|not be in the future)/,
    /a duration .*, a date.*, or a timestamp/,
  ],
  'the bounds of a range of due times parse': [/\/(from|to) must be a duration/, /range of due times/],
  'a task filter is an id': [/\/task_id must be the id of a task/, /The id of a task/],
  'a report of one task has no other filter': [/\/task_id cannot be combined/, /without `key`, `tag` and `cursor`/],
  'a target filter is a URL': [/\/target must be a URL/, /a route or a URL prefix/],
  'other fields of a preview need its format': [/\/format is required if other fields/, /and the parameters below/],
  'the key in a body is that of the path': [/\/key must be the same/, /`key` in the body must be the same/],
};

interface OpenApiDocument {
  readonly paths: Readonly<Record<string, Readonly<Record<string, DocumentedRoute>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, unknown>> };
}

/** Returns the exact document. The published one omits the constraints that break generated clients. */
const readDocument = async ({ http }: TestServer): Promise<readonly DocumentedRoute[]> =>
  listRoutes((await buildOpenApiDocument(http.routes, '', '')) as OpenApiDocument);

const readPublishedDocument = async ({ inject }: TestServer): Promise<readonly DocumentedRoute[]> =>
  listRoutes((await inject('GET', '/openapi.json')).json as OpenApiDocument);

function listRoutes({ paths, components }: OpenApiDocument): readonly DocumentedRoute[] {
  const resolveRefs = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map(resolveRefs);
    if ('$ref' in value) return resolveRefs(components.schemas[String(value.$ref).split('/').at(-1) ?? '']);
    return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, resolveRefs(inner)]));
  };
  return Object.entries(paths).flatMap(([path, item]) =>
    Object.entries(item).map(([method, one]) => ({
      ...(resolveRefs(one) as DocumentedRoute),
      method: method.toUpperCase() as DocumentedRoute['method'],
      path,
    })),
  );
}

/** The number of requests per route. It is also the seed, so a different number generates different requests. */
const REQUESTS = Number(process.env.REQUESTS ?? (isThorough ? 100 : 20));
const TASK = { schedule: '0 8 * * 1-5', callback: { url: 'https://example.com/report' } };
const asText = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value));
/** Whether the text can be transmitted in the parameter's location (path, query or header). */
const isSendable = ({ in: location }: Parameter, text: string): boolean =>
  location === 'header' ? /^[!-~]([ -~]*[!-~])?$/.test(text) : location === 'query' || !/^(\.{0,2}|bulk)$/.test(text);

/** A generated request: one value per parameter, and the body. Undefined values are omitted. */
interface GeneratedRequest {
  readonly values: readonly (string | undefined)[];
  readonly body: unknown;
}

function valueFor(parameter: Parameter): fc.Arbitrary<string | undefined> {
  const value = mostlyValidValues(parameter.schema)
    .map(asText)
    .filter((text) => isSendable(parameter, text));
  if (parameter.name === 'task_id' && parameter.in === 'path')
    return fc.oneof({ weight: 2, arbitrary: fc.constant('key:nightly-report') }, { weight: 1, arbitrary: value });
  if (parameter.required) return value;
  return fc.oneof({ weight: 2, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary: value });
}

function requestsTo({ parameters = [], requestBody }: DocumentedRoute): fc.Arbitrary<GeneratedRequest> {
  const body =
    requestBody === undefined
      ? fc.constant(undefined)
      : mostlyValidValues(requestBody.content['application/json'].schema);
  return fc.record({
    values: fc.tuple(...parameters.map(valueFor)),
    body: requestBody?.required === false ? fc.option(body, { nil: undefined }) : body,
  });
}

async function send(
  { inject }: TestServer,
  { method, path, parameters = [] }: DocumentedRoute,
  { values, body }: GeneratedRequest,
) {
  const given = (location: Parameter['in']) =>
    parameters.flatMap(({ name, in: at }, index) => {
      const value = values[index];
      return at === location && value !== undefined ? [[name, value] as const] : [];
    });
  const inPath = new Map(given('path'));
  const fill = (to: string) => to.replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(inPath.get(name) ?? ''));
  // Create the referenced task or token first, if possible. Otherwise every response would be a 404.
  const [task] = /^.*\{task_id\}/.exec(path) ?? [];
  if (task !== undefined) await inject('PUT', fill(task), { json: TASK });
  const name = inPath.get('name');
  if (name !== undefined) await inject('POST', '/v1/tokens', { json: { name, role: 'viewer' } });
  const query = new URLSearchParams(given('query').map((pair) => [...pair]));
  const headers = Object.fromEntries(given('header'));
  return inject(method, `${fill(path)}?${query}`, { headers, ...(body === undefined ? {} : { json: body }) });
}

interface Rejection {
  readonly code: string;
  readonly status: number;
  readonly summary: string;
}

/** Extracts the error from a response, or returns null if the request was accepted. */
function parseRejection({ status, json }: TestResponse, described: readonly string[] = []): Rejection | null {
  const { code, errors = [], detail, message } = (json ?? {}) as Problem;
  // The original API reports errors with status 200 and an error number.
  // Several codes can share a number.
  const candidates = ERROR_CODES.filter((one) => ERROR_CATALOGUE[one].number === code);
  const original = candidates.find((one) => described.includes(one)) ?? candidates[0];
  if (original !== undefined)
    return { code: original, status: ERROR_CATALOGUE[original].status, summary: `${original} ${message}` };
  if (status < 400) return null;
  const [first] = errors;
  return {
    code: String(code),
    status,
    summary: `${code} ${first === undefined ? detail : `${first.path} ${first.message}`}`,
  };
}

interface Problem {
  readonly code?: string | number;
  readonly message?: string;
  readonly detail?: string;
  readonly errors?: readonly { readonly path: string; readonly message: string }[];
}

/** Whether the server rejected the request as invalid, rather than because of the current state. */
const isInvalidRequest = ({ status }: Rejection): boolean => status === 400 || status === 413 || status === 422;

/** Applies the rule of createTask, which JSON Schema cannot express, to a request and to its callback. */
function omitZeroValues(value: unknown): unknown {
  if (!isRecord(value)) return value;
  const given = Object.entries(value).filter(([, field]) => field !== null && field !== '' && field !== 0);
  return Object.fromEntries(given.map(([name, field]) => [name, name === 'callback' ? omitZeroValues(field) : field]));
}

randomizedTest('the server accepts requests that /openapi.json allows and rejects the others', async () => {
  // No task finishes here, so each request with `wait` would take its full duration.
  const clock = createManualClock();
  const server = createTestServer({
    clock: { ...clock, setTimer: (ms, run) => clock.setTimer(Math.min(ms, 10), run) },
  });
  const mismatches: string[] = [];
  let requestCount = 0;
  for (const one of await readDocument(server)) {
    const { method, path, parameters = [], requestBody } = one;
    const checks = parameters.map(({ schema }) => Compile(schema as TSchema));
    const bodyCheck = Compile((requestBody?.content['application/json'].schema ?? {}) as TSchema);
    const described = JSON.stringify(one);
    const numRuns = parameters.length === 0 && requestBody === undefined ? 1 : REQUESTS;
    const requests = await fc.sample(requestsTo(one), { numRuns, seed: SEED_OFFSET + REQUESTS + requestCount });
    for (const request of requests) {
      const { values } = request;
      const body = described.includes('or `0` is absent') ? omitZeroValues(request.body) : request.body;
      const invalidParameters = parameters.filter(
        (_, at) => values[at] !== undefined && !checks[at]?.Check(values[at]),
      );
      const isAllowed =
        invalidParameters.length === 0 &&
        // A null body is treated as no body, because some clients send it.
        (body === undefined || (body === null && requestBody?.required === false) || bodyCheck.Check(body));
      const refusal = parseRejection(await send(server, one, request), one['x-error-codes']);
      requestCount += 1;
      const isRule = Object.values(RULES).some(
        ([refused, description]) => refused.test(refusal?.summary ?? '') && description.test(described),
      );
      // An invalid path parameter identifies no resource, which counts as a state error.
      const isNotFound = refusal?.status === 404 || invalidParameters.some((parameter) => parameter.in === 'path');
      const isFault = refusal !== null && isInvalidRequest(refusal);
      // Uploads are parsed by content, regardless of type. A JSON string is then a list with one quoted line.
      const isFile =
        invalidParameters.length === 0 && typeof body === 'string' && 'text/plain' in (requestBody?.content ?? {});
      const isRight = isFile || (isAllowed ? !isFault || isRule : isFault || (refusal !== null && isNotFound));
      const isDescribed = refusal === null || one['x-error-codes'].includes(refusal.code);
      if (isRight && isDescribed && refusal?.status !== 500) continue;
      const word = isAllowed ? 'allowed' : 'not allowed';
      mismatches.push(`${method} ${path} ${JSON.stringify(request)}: ${word}, and ${refusal?.summary ?? 'taken'}`);
    }
  }
  assert.deepEqual(mismatches.slice(0, 10), [], `${mismatches.length} of ${requestCount}`);
});

test('/openapi.json and the server both allow a deadline for a worker task but not for an HTTP task', async () => {
  const server = createTestServer();
  const described = await readDocument(server);
  const body = described.find(({ method, path }) => method === 'POST' && path === '/v1/tasks')?.requestBody;
  const check = Compile(body?.content['application/json'].schema as unknown as TSchema);
  for (const [url, status] of [
    ['xcron://billing/close', 201],
    ['https://example.com/close', 400],
  ] as const) {
    const json = { schedule: '@daily', callback: { url }, deadline: '2h' };
    assert.equal(check.Check(json), status === 201, url);
    assert.equal((await server.inject('POST', '/v1/tasks', { json })).status, status, url);
  }
});

const bodySchemaOf = ({ requestBody }: DocumentedRoute) =>
  requestBody?.content['application/json'].schema as TSchema | undefined;

/** Returns the route of a request, with the values of its path parameters. A fixed segment precedes a parameter. */
function matchRoute(routes: readonly DocumentedRoute[], method: string, pathname: string) {
  const matches = routes.flatMap((route) => {
    const match = new RegExp(`^${route.path.replace(/\{(\w+)\}/g, '(?<$1>[^/]+)')}$`).exec(pathname);
    return route.method === method && match !== null ? [{ route, inPath: Object.entries(match.groups ?? {}) }] : [];
  });
  return matches.sort((a, b) => a.inPath.length - b.inPath.length)[0];
}

/** Lists the parts of a request that the document does not allow. */
function findViolations(routes: readonly DocumentedRoute[], { method, target, body }: ManualRequest): string[] {
  const { pathname, searchParams } = new URL(target, 'http://localhost');
  const match = matchRoute(routes, method, pathname);
  if (match === undefined) return ['the route'];
  const { parameters = [], requestBody } = match.route;
  const given = [...match.inPath.map(([name, text]) => [name, decodeURIComponent(text)] as const), ...searchParams];
  const invalid = given.filter(([name, text]) => {
    const schema = parameters.find((parameter) => parameter.name === name)?.schema;
    return schema === undefined || !Check(schema as TSchema, schema.type === 'array' ? [text] : text);
  });
  const missing = parameters.filter(({ name, required }) => required && !given.some(([other]) => other === name));
  const bodySchema = bodySchemaOf(match.route);
  const isBodyAllowed =
    body === undefined ? requestBody?.required !== true : bodySchema !== undefined && Check(bodySchema, body);
  return [
    ...invalid.map(([name]) => `the parameter ${name}`),
    ...missing.map(({ name }) => `the lack of ${name}`),
    ...(isBodyAllowed ? [] : [`the body ${JSON.stringify(body)}`]),
  ];
}

test('the published document allows every request that the manual shows', async () => {
  const routes = await readPublishedDocument(createTestServer());
  const violations = listManualRequests().flatMap((request) =>
    findViolations(routes, request).map((part) => `${request.page}: ${request.method} ${request.target}: ${part}`),
  );
  assert.deepEqual(violations, []);
});

test('the requests of the manual are found in each of their notations', () => {
  const found = listManualRequests().map(({ method, target, body }) => `${method} ${target} ${JSON.stringify(body)}`);
  for (const [notation, pattern] of Object.entries({
    'curl with a body': /^POST \/xcron\/createTask .*"body":"hello"/,
    'curl with a query': /^GET \/v1\/schedule\/preview\?format=.*&timezone=Europe/,
    'shell function': /^POST \/v1\/receivers\/shell\/poll .*"results"/,
    'exchange in the reference': /^PUT \/v1\/calendars\/holidays \[/,
    'task without a command': /^POST \/v1\/tasks .*secret:billing/,
    'call of fetch': /^POST \/v1\/tasks .*"name":"publish"/,
    'query in a sentence': /^GET \/v1\/tasks\?payload=/,
    'table of formats': /^POST \/xcron\/createTask .*"format":\d/,
  }))
    assert.ok(
      found.some((request) => pattern.test(request)),
      notation,
    );
});

/** The only narrowing: createTask's `type` is published as a number, because Java and PHP need one type for an enum. */
function withNumericType(path: string, body: unknown): unknown {
  return path === '/xcron/createTask' ? { ...(body as object), type: Number((body as { type: unknown }).type) } : body;
}

randomizedTest('the published document allows every body that the exact one allows', async () => {
  const server = createTestServer();
  const published = await readPublishedDocument(server);
  const rejected: string[] = [];
  for (const [index, { method, path, requestBody }] of (await readDocument(server)).entries()) {
    if (requestBody === undefined) continue;
    const { schema } = requestBody.content['application/json'];
    const exactCheck = Compile(schema as TSchema);
    const publishedCheck = Compile(bodySchemaOf(published[index] as DocumentedRoute) as TSchema);
    for (const body of await fc.sample(mostlyValidValues(schema), { numRuns: REQUESTS, seed: SEED_OFFSET + index }))
      if (exactCheck.Check(body) && !publishedCheck.Check(withNumericType(path, body)))
        rejected.push(`${method} ${path} ${JSON.stringify(body)}`);
  }
  assert.deepEqual(rejected.slice(0, 10), []);
});
