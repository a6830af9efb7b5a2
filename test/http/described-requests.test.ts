import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import type { TSchema } from 'typebox';
import { Compile } from 'typebox/compile';
import { CATALOGUE, ERROR_CODES } from '../../src/http/answers/error-catalogue.ts';
import { isThorough } from '../thorough.ts';
import { fieldsOf, type Serving, serving, type Told } from './serving.ts';
import { nearly, type Schema } from './values-for-schema.ts';

/**
 * /openapi.json says what the node takes. Requests are made from it, most of them right and some nearly so, and both
 * have to agree about each.
 */

interface Parameter {
  readonly name: string;
  readonly in: 'path' | 'query' | 'header';
  readonly required: boolean;
  readonly schema: Schema;
}

interface Described {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly path: string;
  readonly parameters?: readonly Parameter[];
  readonly requestBody?: {
    readonly required: boolean;
    readonly content: { readonly 'application/json': { readonly schema: Schema } };
  };
  readonly 'x-error-codes': readonly string[];
}

/** Rules that JSON Schema cannot say, by the refusal. A description in the document says each in words. */
const RULES: Readonly<Record<string, readonly [refusal: RegExp, said: RegExp]>> = {
  'a schedule can be read, and fires': [/^(schedule_refused|instant_past) /, /a crontab line|schedule, as in a task/],
  'a time zone exists': [/^timezone_refused /, /IANA name/],
  'a URL may be called': [/^callback_url_refused /, /absolute http or https URL/],
  'a header can be sent, and xcron does not set it': [
    /^callback_headers_refused /,
    /headers of your own|Headers of the call/,
  ],
  'an Idempotency-Key stands for one request': [/^idempotency_key_reused /, /a different one is refused/],
  'each task of a bulk request has a key, or none has': [/must have one key for each task/, /One for each task/],
  'a target gets at least one setting': [/there is nothing to set/, /Required without `health_check`/],
  'a health check covers a plain prefix': [/the URL prefix is refused/, /a prefix without query/],
  'a limit exists': [/^limit_unknown /, /a limit that this task shares/],
  'a cursor comes from the answer before': [/^cursor_refused /, /of the previous (page|answer)/],
  'an event id comes from the cluster': [/^event_id_refused /, /the event with this id/],
  'a secret exists': [/\/signature there is no secret/, /name of the secret/],
  'a duration has bounds': [/ must be (at most|from) \d+\w+/, /\d+m?s to \d+h|at most 24h/],
  'backoff is not above backoff_max': [/\/backoff_max must not be less than backoff/, /up to `backoff_max`/],
  'a task with a deadline reports': [/\/deadline is only for/, /With `completion: report`/],
  'a call that is new needs a URL': [/\/on_(failure|success)\/url is required/, /A change may leave out one that is/],
  'a range of days begins with the earlier one': [
    /\/except\/\d+ must be a valid day/,
    /a day such as|separated by commas/,
  ],
  'a calendar has days that exist and are not over': [
    /^validation_failed .*(does not exist|days are over|runs backwards)/,
    /Days that exist.*earlier day first.*in the future/,
  ],
  'a token expires in the future': [/\/expires_at must be in the future/, /in the future/],
  'a range has its end after its beginning': [/\/to must be later than from/, /Its end/],
  'other fields of a preview need its format': [/\/format is needed/, /with the fields below/],
  'the key in a body is that of the path': [/\/key must be the same/, /`key` in the body must be the same/],
};

async function readDocument({ ask }: Serving): Promise<readonly Described[]> {
  const { paths, components } = fieldsOf(await ask('GET', '/openapi.json')) as {
    readonly paths: Readonly<Record<string, Readonly<Record<string, Described>>>>;
    readonly components: { readonly schemas: Readonly<Record<string, unknown>> };
  };
  const whole = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map(whole);
    if ('$ref' in value) return whole(components.schemas[String(value.$ref).split('/').at(-1) ?? '']);
    return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, whole(inner)]));
  };
  return Object.entries(paths).flatMap(([path, item]) =>
    Object.entries(item).map(([method, one]) => ({
      ...(whole(one) as Described),
      method: method.toUpperCase() as Described['method'],
      path,
    })),
  );
}

/** How many requests each operation gets. The number is the seed, too, so another one makes other requests. */
const REQUESTS = Number(process.env.REQUESTS ?? (isThorough ? 100 : 20));
const TASK = { schedule: '0 8 * * 1-5', callback: { url: 'https://example.com/report' } };
const asText = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value));
/** What can be sent at all at this place. */
const isSendable = ({ in: place }: Parameter, text: string): boolean =>
  place === 'header' ? /^[!-~]([ -~]*[!-~])?$/.test(text) : place === 'query' || !/^(\.{0,2}|bulk)$/.test(text);

/** A value for each parameter, and the body. Undefined is left out. */
interface Asked {
  readonly values: readonly (string | undefined)[];
  readonly body: unknown;
}

function valueFor(parameter: Parameter): fc.Arbitrary<string | undefined> {
  const value = nearly(parameter.schema)
    .map(asText)
    .filter((text) => isSendable(parameter, text));
  if (parameter.name === 'task_id' && parameter.in === 'path')
    return fc.oneof({ weight: 2, arbitrary: fc.constant('key:nightly-report') }, { weight: 1, arbitrary: value });
  if (parameter.required) return value;
  return fc.oneof({ weight: 2, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary: value });
}

function requestsTo({ parameters = [], requestBody }: Described): fc.Arbitrary<Asked> {
  const body =
    requestBody === undefined ? fc.constant(undefined) : nearly(requestBody.content['application/json'].schema);
  return fc.record({
    values: fc.tuple(...parameters.map(valueFor)),
    body: requestBody?.required === false ? fc.option(body, { nil: undefined }) : body,
  });
}

async function send({ ask }: Serving, { method, path, parameters = [] }: Described, { values, body }: Asked) {
  const given = (place: Parameter['in']) =>
    parameters.flatMap(({ name, in: at }, index) => {
      const value = values[index];
      return at === place && value !== undefined ? [[name, value] as const] : [];
    });
  const inPath = new Map(given('path'));
  const fill = (to: string) => to.replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(inPath.get(name) ?? ''));
  // The task or token that is named is made first, if there can be one. Otherwise nothing but 404 would come.
  const [task] = /^.*\{task_id\}/.exec(path) ?? [];
  if (task !== undefined) await ask('PUT', fill(task), { json: TASK });
  const name = inPath.get('name');
  if (name !== undefined) await ask('POST', '/v1/tokens', { json: { name, role: 'viewer' } });
  const query = new URLSearchParams(given('query').map((pair) => [...pair]));
  const headers = Object.fromEntries(given('header'));
  return ask(method, `${fill(path)}?${query}`, { headers, ...(body === undefined ? {} : { json: body }) });
}

interface Refusal {
  readonly code: string;
  readonly status: number;
  readonly inWords: string;
}

/** Null if the request was taken. */
function refusalIn({ status, json }: Told): Refusal | null {
  const { code, errors = [], detail, message } = (json ?? {}) as Problem;
  // The original API answers errors with status 200 and a number.
  const original = ERROR_CODES.find((one) => CATALOGUE[one].number === code);
  if (original !== undefined)
    return { code: original, status: CATALOGUE[original].status, inWords: `${original} ${message}` };
  if (status < 400) return null;
  const [first] = errors;
  return {
    code: String(code),
    status,
    inWords: `${code} ${first === undefined ? detail : `${first.path} ${first.message}`}`,
  };
}

interface Problem {
  readonly code?: string | number;
  readonly message?: string;
  readonly detail?: string;
  readonly errors?: readonly { readonly path: string; readonly message: string }[];
}

/** Whether the node found the request itself wrong, and not the state of things. */
const isFaulted = ({ status }: Refusal): boolean => status === 400 || status === 413 || status === 422;

test('the node takes what /openapi.json allows, and refuses what it does not', async () => {
  const at = serving();
  const wrong: string[] = [];
  let asked = 0;
  for (const one of await readDocument(at)) {
    const { method, path, parameters = [], requestBody } = one;
    const checks = parameters.map(({ schema }) => Compile(schema as TSchema));
    const bodyCheck = Compile((requestBody?.content['application/json'].schema ?? {}) as TSchema);
    const described = JSON.stringify(one);
    const numRuns = parameters.length === 0 && requestBody === undefined ? 1 : REQUESTS;
    for (const request of fc.sample(requestsTo(one), { numRuns, seed: REQUESTS + asked })) {
      const { values, body } = request;
      const misfits = parameters.filter((_, at) => values[at] !== undefined && !checks[at]?.Check(values[at]));
      const isAllowed =
        misfits.length === 0 &&
        // Null is taken for no body, as some clients send it.
        (body === undefined || (body === null && requestBody?.required === false) || bodyCheck.Check(body));
      const refusal = refusalIn(await send(at, one, request));
      asked += 1;
      const isRule = Object.values(RULES).some(
        ([refused, said]) => refused.test(refusal?.inWords ?? '') && said.test(described),
      );
      // A path that cannot be right names nothing, which counts as the state of things.
      const isLost = refusal?.status === 404 || misfits.some((parameter) => parameter.in === 'path');
      const isFault = refusal !== null && isFaulted(refusal);
      // A file is read by what stands in it, whatever its type. A JSON string is a line in quotation marks there.
      const isFile = misfits.length === 0 && typeof body === 'string' && 'text/plain' in (requestBody?.content ?? {});
      const isRight = isFile || (isAllowed ? !isFault || isRule : isFault || (refusal !== null && isLost));
      const isDescribed = refusal === null || one['x-error-codes'].includes(refusal.code);
      if (isRight && isDescribed && refusal?.status !== 500) continue;
      const word = isAllowed ? 'allowed' : 'not allowed';
      wrong.push(`${method} ${path} ${JSON.stringify(request)}: ${word}, and ${refusal?.inWords ?? 'taken'}`);
    }
  }
  assert.deepEqual(wrong.slice(0, 10), [], `${wrong.length} of ${asked}`);
});

test('the deadline of a task that calls a connected program is described as allowed, and is', async () => {
  const at = serving();
  const described = await readDocument(at);
  const body = described.find(({ method, path }) => method === 'POST' && path === '/v1/tasks')?.requestBody;
  const check = Compile(body?.content['application/json'].schema as unknown as TSchema);
  for (const [url, status] of [
    ['xcron://billing/close', 201],
    ['https://example.com/close', 400],
  ] as const) {
    const json = { schedule: '@daily', callback: { url }, deadline: '2h' };
    assert.equal(check.Check(json), status === 201, url);
    assert.equal((await at.ask('POST', '/v1/tasks', { json })).status, status, url);
  }
});
