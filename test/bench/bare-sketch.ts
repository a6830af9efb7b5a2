import { mkdtempSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { fastify } from 'fastify';
import { removeOwn } from '../../ops/tools/remove-own.mjs';

/**
 * The baseline for createTask: the minimum work of any acknowledged write. It accepts HTTP requests, writes them to
 * SQLite with one FULL commit per turn (one row per waiting request), and responds. It has no consensus and no tasks,
 * validates only the JSON syntax, and has no index except the primary key. It prints its port.
 */
const directory = mkdtempSync(join(tmpdir(), 'xcron-bare-'));
const database = new Database(join(directory, 'log.db'));
database.pragma('journal_mode = WAL');
database.pragma('synchronous = FULL');
database.pragma('wal_autocheckpoint = 0');
database.exec('CREATE TABLE entries (idx INTEGER PRIMARY KEY, data TEXT NOT NULL)');
database.exec('CREATE TABLE grow (data BLOB)');
database.prepare('INSERT INTO grow VALUES (zeroblob(?))').run(16 * 1_024 * 1_024);
database.exec('DELETE FROM grow');
database.pragma('wal_checkpoint(RESTART)');
const insertOne = database.prepare('INSERT INTO entries (data) VALUES (?)');
const insertAll = database.transaction((bodies: readonly string[]) => {
  for (const body of bodies) insertOne.run(body);
});
const CHECKPOINT_TURNS = 200;

let waiting: { body: string; respond: (text: string) => void }[] = [];
let turns = 0;
let taskId = 0;

function commitBatch(): void {
  const batch = waiting;
  waiting = [];
  // The server was stopped while requests were waiting, which is normal at the end of a load.
  if (!database.open) return;
  insertAll(batch.map(({ body }) => body));
  for (const { respond } of batch) {
    taskId += 1;
    respond(`{"uuid":"0","code":0,"data":{"task_id":"${taskId}"}}`);
  }
  turns += 1;
  if (turns % CHECKPOINT_TURNS === 0) database.pragma('wal_checkpoint(PASSIVE)');
}

const enqueue = (body: string, respond: (text: string) => void): void => {
  if (waiting.push({ body, respond }) === 1) setImmediate(commitBatch);
};

/**
 * Creates a bare `node:http` server, or a `fastify` server as xcron uses it: with routing, body parsing and a schema.
 */
async function createHttpServer(http: string): Promise<Server> {
  if (http === 'fastify') {
    const app = fastify();
    const schema = {
      body: { type: 'object', required: ['type', 'format', 'callback'], properties: { format: { type: 'string' } } },
    };
    app.post('/xcron/createTask', { schema }, (request, reply) => {
      enqueue(JSON.stringify(request.body), (text) => reply.type('application/json').send(text));
    });
    await app.ready();
    return app.server;
  }
  return createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const body = Buffer.concat(chunks).toString();
      JSON.parse(body);
      enqueue(body, (text) => {
        response.writeHead(200, { 'content-type': 'application/json', 'content-length': text.length });
        response.end(text);
      });
    });
  });
}

const server = await createHttpServer(process.argv[2] ?? 'node:http');
server.listen(0, '127.0.0.1', () => {
  const address = server.address();
  console.log(JSON.stringify({ port: typeof address === 'object' ? address?.port : 0 }));
});
process.on('SIGTERM', () => {
  server.closeAllConnections();
  server.close();
  database.close();
  removeOwn(directory);
  process.exit(0);
});
// Exit when the benchmark has exited.
process.stdin.resume().once('end', () => process.kill(process.pid, 'SIGTERM'));
