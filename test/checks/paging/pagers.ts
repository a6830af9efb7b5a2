import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { portOf } from '../../harness/ports.ts';

export interface PagerMessage {
  readonly action: 'trigger' | 'resolve';
  /** The team's routing key or API key. */
  readonly key: string;
  /** The id by which the service matches a resolution to its incident. */
  readonly incident: string;
  readonly title: string | undefined;
}

/** Mocks of PagerDuty and Opsgenie on loopback. */
export interface Pagers {
  readonly pagerDutyUrl: string;
  readonly opsgenieUrl: string;
  readonly messages: readonly PagerMessage[];
}

/** The fields of `pagerDutyMessage` and `opsGenieCreateMessage` (prometheus/alertmanager, notify/). */
interface PagerRequest {
  readonly routing_key: string;
  readonly dedup_key: string;
  readonly event_action: PagerMessage['action'];
  readonly payload?: { readonly summary: string };
  readonly alias: string;
  readonly message?: string;
}

function toMessage(path: string, authorization: string, body: PagerRequest): PagerMessage {
  if (path === '/pagerduty')
    return { action: body.event_action, key: body.routing_key, incident: body.dedup_key, title: body.payload?.summary };
  const key = authorization.replace('GenieKey ', '');
  const closed = /\/v2\/alerts\/(\w+)\/close/.exec(path)?.[1];
  return {
    action: closed === undefined ? 'trigger' : 'resolve',
    key,
    incident: closed ?? body.alias,
    title: body.message,
  };
}

export async function openPagers(cleanup: AsyncDisposableStack): Promise<Pagers> {
  const messages: PagerMessage[] = [];
  const server = createServer(async (request, response) => {
    const body = (await json(request)) as PagerRequest;
    messages.push(toMessage(request.url ?? '', request.headers.authorization ?? '', body));
    response.writeHead(202).end('{}');
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  cleanup.use(server);
  const origin = `http://127.0.0.1:${portOf(server)}`;
  return { pagerDutyUrl: `${origin}/pagerduty`, opsgenieUrl: `${origin}/opsgenie/`, messages };
}
