/** HTTP requests that tests send to a node, as users do. */
import { formatNodeLogs } from './node-logs.ts';
import { DISTANT_CRON } from './schedules.ts';

type RequestHeaders = Readonly<Record<string, string>>;

const fetchWithJson = (method: string, url: string, body?: unknown, headers: RequestHeaders = {}): Promise<Response> =>
  body === undefined
    ? fetch(url, { method, headers })
    : fetch(url, { method, headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(body) });

async function parseExpected<T>(method: string, response: Response, isExpected: boolean): Promise<T> {
  const text = await response.text();
  if (!isExpected) throw new Error(`${method} ${response.url} returned ${response.status}: ${text}${formatNodeLogs()}`);
  return JSON.parse(text) as T;
}

/** Sends a request that must succeed. Otherwise it throws, with the response body and the logs of the nodes. */
export async function sendJson<T>(method: string, url: string, body?: unknown, headers?: RequestHeaders): Promise<T> {
  const response = await fetchWithJson(method, url, body, headers);
  return parseExpected(method, response, response.ok);
}

/** Creates a task, or throws like `sendJson`. */
export async function createTask(url: string, task: object): Promise<{ readonly taskId: string }> {
  const response = await fetchWithJson('POST', `${url}/v1/tasks`, task);
  const { id } = await parseExpected<{ readonly id: string }>('POST', response, response.status === 201);
  return { taskId: id };
}

/** For tests in which a node may refuse the task. It then has no id. */
export async function tryCreateTask(
  url: string,
  task: object,
): Promise<{ readonly status: number; readonly taskId: string | undefined }> {
  const response = await fetchWithJson('POST', `${url}/v1/tasks`, task);
  const { id } = (await response.json()) as { readonly id?: string };
  return { status: response.status, taskId: id };
}

/** For tests that assert the status of a response, or that poll until it changes. */
export async function readJson<T>(url: string): Promise<{ readonly status: number; readonly value: T }> {
  const response = await fetch(url);
  return { status: response.status, value: (await response.json()) as T };
}

/** A task that is due too far in the future to fire during a test. */
export const YEARLY_TASK = { schedule: DISTANT_CRON, callback: { url: 'http://127.0.0.1:9/' } };
