import type { RequestListener } from 'node:http';
import type { Duplex } from 'node:stream';
import { createHttpServer, requireBuiltin } from '../node-builtins.ts';
import { type Executor, type Job, type JobResult, toJobResult } from './worker-job.ts';

const FEATURE = 'a node:http listener';
/** The rest of a longer response is discarded. A node stores much less. */
const RESPONSE_CHARS_MAX = 64 * 1_024;

/**
 * Passes each job to a `node:http` listener over an in-memory connection, so that frameworks get real request and
 * response objects. A cancellation closes the connection.
 */
export function createListenerExecutor(listener: RequestListener): Executor {
  const starters = new WeakMap<Duplex, RequestListener>();
  const server = createHttpServer(FEATURE, (request, response) => starters.get(request.socket)?.(request, response));
  return async (job, { signal }) => {
    const [clientSide, serverSide] = createConnection();
    let returned: Promise<unknown> = Promise.resolve();
    try {
      return await new Promise<JobResult>((resolve, reject) => {
        starters.set(serverSide, (request, response) => {
          returned = (async () => listener(request, response))().catch(reject);
        });
        signal.addEventListener('abort', () => reject(signal.reason));
        server.emit('connection', serverSide);
        sendJob(job, clientSide).then(resolve, reject);
      });
    } finally {
      clientSide.destroy();
      // After a cancellation, an async listener occupies its slot until it returns.
      if (signal.aborted) await returned;
    }
  };
}

function sendJob({ method, path, headers, body }: Job, connection: Duplex): Promise<JobResult> {
  const { request } = requireBuiltin('node:http', FEATURE);
  return new Promise((resolve, reject) => {
    const length = body === null ? {} : { 'content-length': Buffer.byteLength(body) };
    const options = { method, path, headers: { ...headers, ...length }, createConnection: () => connection };
    request(options, (response) => {
      let text = '';
      const header = (name: string): string | undefined => response.headers[name]?.toString();
      response
        .setEncoding('utf8')
        .on('data', (chunk: string) => {
          if (text.length < RESPONSE_CHARS_MAX) text += chunk;
        })
        .on('error', reject)
        .on('end', () => resolve(toJobResult(response.statusCode ?? 500, text, header)));
    })
      .on('error', reject)
      .end(body === null ? undefined : Buffer.from(body));
  });
}

/** Returns both ends of a connection. Unlike with `duplexPair`, destroying one end also ends the other. */
function createConnection(): readonly [Duplex, Duplex] {
  const stream = requireBuiltin('node:stream', FEATURE);
  const createEnd = (peer: () => Duplex): Duplex => {
    const end = new stream.Duplex({
      read() {},
      write(chunk: Buffer, _encoding, done) {
        process.nextTick(() => {
          peer().push(chunk);
          done();
        });
      },
      final(done) {
        peer().push(null);
        done();
      },
      destroy(error, done) {
        process.nextTick(() => peer().push(null));
        done(error);
      },
    });
    // Frameworks call these methods of a socket.
    return Object.assign(end, { setTimeout: () => end, setNoDelay: () => end, setKeepAlive: () => end });
  };
  const first: Duplex = createEnd(() => second);
  const second: Duplex = createEnd(() => first);
  return [first, second];
}
