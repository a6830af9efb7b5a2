import { request as httpRequest, STATUS_CODES } from 'node:http';
import { BASE_ROUTES } from '../../../src/api/http/routes/api-routes.ts';
import type { NewTask } from '../../../src/client/types.ts';
import { movableClock, startNode } from '../../../src/embedded/embedded.ts';
import { createNormalizer, formatJson, selectFields } from './example-format.ts';
import {
  type ExampleRequest,
  type ExampleSession,
  sendExampleRequests,
  sendMembershipRequests,
} from './example-requests.ts';

const START = '2027-01-04T00:00:00Z';
const API_TOKEN = 'token-of-the-example-node';
const REQUEST_TIMEOUT_MS = 60_000;
const FIRST_EVENT = /^id: .*\nevent: .*\ndata: .*(?=\n)/m;

interface RawResponse {
  readonly status: number;
  readonly text: string;
}

/**
 * Records a request and a response for each route, as Markdown by route ID. The node's clock is frozen and random ids
 * are replaced, so every call returns the same text.
 */
export async function recordExamples(): Promise<ReadonlyMap<string, string>> {
  const sessions = await Promise.all([sendMembershipRequests, sendExampleRequests].map(recordSession));
  return new Map(sessions.flatMap((examples) => [...examples]));
}

async function recordSession(script: (session: ExampleSession) => Promise<void>): Promise<ReadonlyMap<string, string>> {
  const examples = new Map<string, string>();
  const clock = movableClock(START);
  const normalize = createNormalizer();
  let accepted = { id: '', token: '' };
  const node = await startNode({
    clock,
    token: API_TOKEN,
    settings: { node_id: 'n1' },
    log: () => {},
    receivers: {
      reports: () => {},
      billing: { fetch: () => new Response(null, { status: 404 }) },
      exports: (run) => {
        accepted = run.accepted ?? accepted;
      },
    },
  });

  async function record(example: ExampleRequest): Promise<unknown> {
    const route = BASE_ROUTES.find(({ id }) => id === example.route);
    if (route === undefined) throw new Error(`there is an example for the unknown route ${example.route}`);
    const params = [...(example.params ?? [])];
    const path = [route.path.replace(/\{\w+\}/g, () => params.shift() ?? ''), example.query].filter(Boolean).join('?');
    const { status, text } = await send(route.method, `${node.url}${path}`, example);
    if (status !== (example.status ?? route.success.status))
      throw new Error(`the example for ${route.method} ${route.path} got the status ${status}: ${text}`);
    const json: unknown = text.startsWith('{') ? JSON.parse(text) : undefined;
    const lines = [
      `${route.method} ${path}`,
      ...Object.entries(example.headers ?? {}).map(([name, value]) => `${name}: ${value}`),
      ...(example.body === undefined ? [] : [formatJson(example.body)]),
      '',
      `${status} ${STATUS_CODES[status]}`,
      json === undefined ? text : formatJson(selectFields(json, example.show?.split(' '))),
    ];
    const block = `\`\`\`text\n${normalize(lines.join('\n').trimEnd())}\n\`\`\``;
    examples.set(route.id, example.note === undefined ? block : `${example.note}\n\n${block}`);
    return json;
  }

  try {
    await script({
      record,
      advance: (duration) => clock.advance(duration),
      put: async (key, task) => void (await node.client.put(key, task as NewTask)),
      acceptedRun: () => accepted,
    });
  } finally {
    await node.stop();
  }
  return examples;
}

/** Sends a request. An event stream is read up to its first event, and an upgraded connection is closed at once. */
function send(method: string, url: string, { headers, body }: ExampleRequest): Promise<RawResponse> {
  return new Promise((resolve, reject) => {
    const request = httpRequest(url, {
      method,
      agent: false,
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
      headers: {
        authorization: `Bearer ${API_TOKEN}`,
        ...(body === undefined ? {} : { 'content-type': 'application/json' }),
        ...headers,
      },
    });
    request.on('error', reject);
    request.on('upgrade', ({ statusCode = 0 }, socket) => {
      socket.destroy();
      resolve({ status: statusCode, text: '' });
    });
    request.on('response', (response) => {
      const { statusCode: status = 0 } = response;
      const isBinary = response.headers['content-type'] === 'application/vnd.sqlite3';
      let text = '';
      response.setEncoding('utf8').on('error', reject);
      response.on('end', () => resolve({ status, text: isBinary ? '' : text }));
      response.on('data', (chunk: string) => {
        text += chunk;
        const [event] = FIRST_EVENT.exec(text) ?? [];
        if (event === undefined) return;
        resolve({ status, text: event });
        request.destroy();
      });
    });
    request.end(body === undefined ? undefined : JSON.stringify(body));
  });
}
