/** `MODULE work URL NAME CONCURRENCY`: a worker that uses the `receive` of a released version, and thus HTTP Upgrade. */
import { pathToFileURL } from 'node:url';
import { handle, print } from './handler.ts';

const [modulePath = '', , url, name, concurrency] = process.argv.slice(2);
const { receive } = await import(pathToFileURL(modulePath).href);
const worker = receive({ url, name, atOnce: Number(concurrency) }, handle);
process.once('SIGTERM', () => worker.stop());
print('launch');
