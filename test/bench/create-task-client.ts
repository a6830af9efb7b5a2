import { Pool } from 'undici';
import type { NodeProcess } from '../harness/node-process.ts';
import { CREATE_TASK_REQUEST } from './measuring.ts';
import { addConcurrently, type QueueProcess, serveCommands, startQueueProcess } from './queue-process.ts';
import { fillSequence, startSequence } from './sequence.ts';

/**
 * Calls `createTask` as a Node application does: from its own process, with undici, and parsing each response. A
 * queue's client also runs in Node, so wrk would leave xcron more of the shared cores than the queue gets.
 */
const CLIENT_FLAG = '--create';

if (process.argv[2] === CLIENT_FLAG) serveCreations(process.argv[3] ?? '');

function serveCreations(origin: string): void {
  const pool = new Pool(origin);
  const { path, body } = CREATE_TASK_REQUEST;
  const headers = { 'content-type': 'application/json' };
  let sequence = startSequence();
  const create = async (): Promise<void> => {
    const response = await pool.request({ path, method: 'POST', headers, body: fillSequence(body, sequence++) });
    const reply = (await response.body.json()) as { readonly code: number };
    if (reply.code !== 0) throw new Error(`not created: ${JSON.stringify(reply)}`);
  };
  serveCommands((command) => {
    if (command.kind !== 'single') throw new Error('createTask creates one task at a time');
    return addConcurrently(command.concurrency, command.seconds, create);
  });
}

export const startCreateTaskClient = (cleanup: AsyncDisposableStack, { url }: NodeProcess): Promise<QueueProcess> =>
  startQueueProcess(cleanup, import.meta.filename, [CLIENT_FLAG, url]);
