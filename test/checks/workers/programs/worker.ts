/**
 * The programs in this directory have the same commands:
 * - `work URL NAME CONCURRENCY` runs a worker until SIGTERM, and prints a JSON line for each event of a run.
 * - `skip URL KEY` skips the next run of a task.
 *
 * The path of a run selects the behavior of the handler: `/succeed`, `/throw`, `/give-up`, `/retry-after`, `/crash`, or
 * `/hold`, which continues after a cancellation and returns only when the file `ID-ATTEMPT` exists. `/throw` and
 * `/hold` write a log.
 *
 * This program also has the path `/return-422`, and two more commands:
 * - `work-fetch URL NAME CONCURRENCY` runs a `fetch` handler that responds with 422.
 * - `create URL NAME COUNT` creates tasks in one tick, each in its own trace.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe } from 'node:diagnostics_channel';
import {
  connect,
  NonRetryableError,
  type ReceivedRun,
  RetryAfterError,
  receive,
} from '../../../../src/client/client.ts';
import { handle, print } from './handler.ts';

const [command, url = '', name = '', count] = process.argv.slice(2);
const respondWith422 = (): Response => new Response('invalid', { status: 422 });

async function work(run: ReceivedRun): Promise<Response | undefined> {
  if (run.path === '/throw') for (let row = 1; row <= 1_000; row += 1) run.log(`row ${row}`);
  if (run.path === '/throw' || run.path === '/hold') run.log(`${'é'.repeat(1_001)}\nattempt ${run.attempt}`);
  await handle(run);
  if (run.path === '/give-up') throw new NonRetryableError('the input is invalid');
  if (run.path === '/retry-after') throw new RetryAfterError('10m');
  return run.path === '/return-422' ? respondWith422() : undefined;
}

/** Instruments `fetch` as OpenTelemetry does. The path of each task contains the ID of its trace. */
async function createInTraces(): Promise<void> {
  const trace = new AsyncLocalStorage<string>();
  subscribe('undici:request:create', (message) => {
    const { request } = message as { readonly request: { addHeader(name: string, value: string): void } };
    request.addHeader('traceparent', `00-${trace.getStore()}-${'1'.repeat(16)}-01`);
  });
  const xcron = connect({ url });
  const traceIds = Array.from({ length: Number(count) }, () => crypto.randomUUID().replaceAll('-', ''));
  await Promise.all(
    traceIds.map((id) =>
      trace.run(id, () => xcron.create({ schedule: 'now', callback: { url: `xcron://${name}/${id}` } })),
    ),
  );
}

if (command === 'skip') await connect({ url }).skip({ key: name });
else if (command === 'create') await createInTraces();
else {
  const handler = command === 'work-fetch' ? { fetch: respondWith422 } : work;
  const worker = receive({ url, name, concurrency: Number(count) }, handler);
  process.once('SIGTERM', () => worker.stop());
  print('launch');
}
