import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { portOf } from '../../harness/ports.ts';

export interface PagerMessage {
  readonly action: 'trigger' | 'resolve';
  /** The team's routing key. */
  readonly key: string;
  /** The id by which the service matches a resolution to its incident. */
  readonly incident: string;
  readonly title: string | undefined;
}

/** A mock of PagerDuty on loopback. */
export interface Pagers {
  readonly pagerDutyUrl: string;
  readonly messages: readonly PagerMessage[];
}

/** The fields of `pagerDutyMessage` (prometheus/alertmanager, notify/pagerduty). */
interface PagerRequest {
  readonly routing_key: string;
  readonly dedup_key: string;
  readonly event_action: PagerMessage['action'];
  readonly payload?: { readonly summary: string };
}

export async function openPagers(cleanup: AsyncDisposableStack): Promise<Pagers> {
  const messages: PagerMessage[] = [];
  const server = createServer(async (request, response) => {
    const { event_action, routing_key, dedup_key, payload } = (await json(request)) as PagerRequest;
    messages.push({ action: event_action, key: routing_key, incident: dedup_key, title: payload?.summary });
    response.writeHead(202).end('{}');
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  cleanup.use(server);
  return { pagerDutyUrl: `http://127.0.0.1:${portOf(server)}/`, messages };
}
