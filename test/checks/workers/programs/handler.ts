import { existsSync, writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ReceivedRun } from '../../../../src/client/client.ts';

/** Prints an event synchronously, so that it survives a crash. */
export function print(event: string, run?: ReceivedRun): void {
  const { id, attempt, path, headers } = run ?? {};
  writeSync(1, `${JSON.stringify({ event, id, attempt, path, traceparent: headers?.traceparent })}\n`);
}

/** Prints the events of a run, and executes the paths that need nothing from the SDK. */
export async function handle(run: ReceivedRun): Promise<void> {
  print('start', run);
  run.signal.addEventListener('abort', () => print('abort', run));
  if (run.path === '/crash') process.kill(process.pid, 'SIGKILL');
  if (run.path === '/throw') throw new Error('the handler failed');
  if (run.path === '/hold') while (!existsSync(`${run.id}-${run.attempt}`)) await sleep(50);
  print('end', run);
}
