import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { startLinkedTasks } from '../../../../embedded/linked-tasks.ts';

type RequestHeaders = Readonly<Record<string, string>>;

/** Sends a GET request, or a POST request if there is a body. */
export async function send(url: string, body?: object, headers: RequestHeaders = {}) {
  const post = body && { method: 'POST', body: JSON.stringify(body) };
  const response = await fetch(url, {
    ...post,
    headers: { ...(body && { 'content-type': 'application/json' }), ...headers },
  });
  const text = await response.text();
  return { status: response.status, headers: response.headers, text, json: JSON.parse(text) };
}

type Response = Awaited<ReturnType<typeof send>>;

export function assertRefused({ json, text }: Response, code: string, message: RegExp): void {
  assert.equal(json.code, code, text);
  assert.match(text, message);
}

export const listKeys = ({ json }: Response): string[] => json.steps.map(({ key }) => key);

export const listLeftOut = ({ json }: Response): string[] => json.left_out.map(({ key, reason }) => `${key} ${reason}`);

/** Starts a node at midnight on 1 March 2027, and adds the three requests for a chain. */
export async function startChains(t: TestContext) {
  const fixture = await startLinkedTasks(t);
  const urlOf = (key: string): string => `${fixture.url()}/v1/tasks/key:${key}`;
  return {
    ...fixture,
    urlOf,
    /** Lets the requested runs finish. */
    settle: () => fixture.clock.advance('1s'),
    trial: (key: string, headers?: RequestHeaders) => send(`${urlOf(key)}/run`, { chain: true }, headers),
    preview: (key: string) => send(`${urlOf(key)}/chain?trial=true`),
    picture: (key: string, at?: string) => send(`${urlOf(key)}/chain${at === undefined ? '' : `?at=${at}`}`),
    repair: (key: string, fields: object = {}, headers?: RequestHeaders) =>
      send(`${urlOf(key)}/backfill`, { chain: true, failed: true, from: '2027-03-01', ...fields }, headers),
  };
}
