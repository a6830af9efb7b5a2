/**
 * The baseline sender: a process that sends requests at the start of each second as a node does, but with undici alone,
 * without claims, a log or messages between nodes. It shows the best result that this machine can reach. bare-burst.ts
 * starts it with four arguments: the sink URL, requests per second, connections and seconds.
 */
import { Client, type Dispatcher } from 'undici';
import type { CallbackRequest } from '../../src/delivery/http/callback.ts';
import { buildRequestHeaders } from '../../src/delivery/http/callback-headers.ts';
import { sleep } from './wait.ts';

const [url = '', requests = 0, connections = 0, seconds = 0] = process.argv
  .slice(2)
  .map((argument, at) => (at === 0 ? argument : Number(argument))) as [string, number, number, number];

const idle = Array.from({ length: connections }, () => new Client(url, { pipelining: 1 }));
const waiting: CallbackRequest[] = [];

function sendNext(client: Client): void {
  const request = waiting.shift();
  if (request === undefined) {
    idle.push(client);
    return;
  }
  const handler: Dispatcher.DispatchHandler = {
    onRequestStart() {},
    onResponseStart() {},
    onResponseData() {},
    onResponseEnd: () => queueMicrotask(() => sendNext(client)),
    onResponseError: (_controller, error) => {
      throw error;
    },
  };
  const headers = buildRequestHeaders(request, Date.now(), 'bare');
  client.dispatch({ path: '/0', method: 'POST', headers, body: request.body }, handler);
}

for (let second = 0; second < seconds; second += 1) {
  const scheduledAtMs = (Math.floor(Date.now() / 1_000) + 1) * 1_000;
  while (Date.now() < scheduledAtMs) await sleep(scheduledAtMs - Date.now());
  for (let number = 0; number < requests; number += 1) {
    const id = `${process.pid}-${number}`;
    waiting.push({
      key: id,
      executionId: `${id}.${scheduledAtMs}`,
      taskId: id,
      scheduledAtMs,
      attempt: 1,
      term: 1,
      url,
      method: 'POST',
      headers: {},
      body: '{}',
      atMostOnce: false,
      timeoutMs: 0,
    });
  }
  while (waiting.length > 0) {
    const client = idle.pop();
    if (client === undefined) break;
    sendNext(client);
  }
}
while (idle.length < connections) await sleep(1);
await Promise.all(idle.map((client) => client.close()));
