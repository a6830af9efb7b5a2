import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { createTask, YEARLY_TASK } from '../harness/client.ts';
import { startNodeProcess } from '../harness/node-process.ts';
import { parseSyscalls } from '../store/strace.ts';

/** Killing a process does not reveal a missing fsync, but its system calls do. */
const SEQUENTIAL = 40;
const CONCURRENT = 200;

/**
 * Sends `count` create requests before the first can get a response, and returns the status line of each response. The
 * connections are warmed up first, because libuv accepts only one new connection per event loop iteration, so requests
 * would rarely wait together.
 */
async function createConcurrently({ hostname, port }: URL, count: number): Promise<readonly string[]> {
  const body = JSON.stringify(YEARLY_TASK);
  const request = `POST /v1/tasks HTTP/1.1\r\nhost: ${hostname}\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
  const sockets = Array.from({ length: count }, () => connect(Number(port), hostname));
  await Promise.all(sockets.map((socket) => once(socket, 'connect')));
  const sendAndReadStatus = async (text: string): Promise<readonly string[]> => {
    const responses = sockets.map((socket) => once(socket, 'data'));
    for (const socket of sockets) socket.write(text);
    return (await Promise.all(responses)).map(([data]) => String(data).split('\r\n', 1)[0] ?? '');
  };
  await sendAndReadStatus(`GET /livez HTTP/1.1\r\nhost: ${hostname}\r\n\r\n`);
  const statuses = await sendAndReadStatus(request);
  for (const socket of sockets) socket.destroy();
  return statuses;
}

test('every acknowledgement follows a log fsync, and concurrent requests share one (I1, known bug 29)', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-strace-'));
  const trace = join(directory, 'trace');
  const strace = [
    'strace',
    '-f',
    '--seccomp-bpf',
    '-y',
    '-e',
    'trace=fsync,fdatasync,write,writev',
    '-s',
    '30',
    '-o',
    trace,
  ];
  const node = await startNodeProcess(join(directory, 'data'), { wrap: strace });
  try {
    for (let at = 0; at < SEQUENTIAL; at += 1) await createTask(node.url, YEARLY_TASK);
    const statuses = await createConcurrently(new URL(node.url), CONCURRENT);
    assert.deepEqual(
      statuses.filter((status) => !status.startsWith('HTTP/1.1 201 ')),
      [],
    );
  } finally {
    // strace forwards the signal to the node and exits with it.
    await node.kill('SIGTERM');
  }
  const calls = parseSyscalls(readFileSync(trace, 'utf8'));
  let synced = false;
  let fsyncs = 0;
  let responses = 0;
  let turns = 0;
  for (const call of calls) {
    if (/f(data)?sync\(\d+<[^>]*log\.db-wal>\)\s+= 0/.test(call)) {
      fsyncs += 1;
      synced = true;
    } else if (call.includes('"HTTP/1.1 201')) {
      responses += 1;
      if (synced) turns += 1;
      // Each sequential request needs its own fsync before the response. Of requests in the same turn, only the first
      // response does.
      if (responses <= SEQUENTIAL) assert.ok(synced, `response${responses} left before the log was on disk`);
      synced = false;
    }
  }
  assert.equal(responses, SEQUENTIAL + CONCURRENT);
  assert.ok(turns <= fsyncs);
  const shared = responses - SEQUENTIAL;
  assert.ok(turns - SEQUENTIAL < shared / 2, `${turns - SEQUENTIAL} turns for ${shared} requests that waited together`);
  t.diagnostic(`${responses} acknowledgements in ${turns} turns, ${fsyncs} fsyncs of the log; none before its fsync`);
  removeOwn(directory);
});
