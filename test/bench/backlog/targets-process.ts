import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { headerOf, pathOf, readRequests } from '../../faults/http-parser.ts';
import { portOf } from '../../harness/ports.ts';

/**
 * Mock targets in a separate process: `targets-process.ts ORIGINS`. Each origin is a loopback port, and the path
 * selects the behavior. The process sends its origins to the parent, and then replies to each message with a report.
 */
export type Path = keyof typeof DELAYS_MS | '/healthy' | '/down' | '/also-down' | '/hanging';

export interface Report {
  /** How many distinct backlog tasks received a 200 response, and when the last one did. */
  readonly completed: number;
  readonly lastCompletedAtMs: number;
  /** The lateness of the first request for each run on `/healthy`, by `taskId@dueAtMs`. */
  readonly latenessMs: Readonly<Record<string, number>>;
}

const DELAYS_MS = { '/instant': 0, '/one-second': 1_000, '/six-seconds': 6_000 };

const completed = new Set<string>();
let lastCompletedAtMs = 0;
const latenessMs: Record<string, number> = {};

function respond(socket: Socket, status = '200 OK'): void {
  if (socket.writable) socket.write(`HTTP/1.1 ${status}\r\ncontent-length: 0\r\n\r\n`);
}

function complete(socket: Socket, taskId: string): void {
  if (!socket.writable) return;
  respond(socket);
  if (completed.has(taskId)) return;
  completed.add(taskId);
  lastCompletedAtMs = Date.now();
}

function handle(socket: Socket, head: string): void {
  const path = pathOf(head) as Path;
  const taskId = headerOf(head, 'xcron-task-id');
  if (path === '/healthy') {
    const dueAtMs = Date.parse(headerOf(head, 'xcron-scheduled-at'));
    latenessMs[`${taskId}@${dueAtMs}`] ??= Date.now() - dueAtMs;
    respond(socket);
  } else if (path === '/down' || path === '/also-down') respond(socket, '502 Bad Gateway');
  else if (path === '/instant') complete(socket, taskId);
  else if (path !== '/hanging') setTimeout(complete, DELAYS_MS[path], socket, taskId);
}

async function listen(): Promise<string> {
  const server = createServer({ noDelay: true }, (socket) => readRequests(socket, (head) => handle(socket, head)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${portOf(server)}`;
}

process.on('disconnect', () => process.exit());
process.on('message', () => process.send?.({ completed: completed.size, lastCompletedAtMs, latenessMs }));
process.send?.(await Promise.all(Array.from({ length: Number(process.argv[2]) }, listen)));
