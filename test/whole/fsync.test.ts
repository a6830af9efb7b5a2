import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../ops/scripts/remove-own.mjs';
import { parseSyscalls, requireStrace } from '../store/strace.ts';
import { createTask, YEARLY } from './client.ts';
import { serve } from './serving.ts';

/** Killing a process does not show that an fsync is missing, but its system calls do. */
const ALONE = 40;
const TOGETHER = 200;

/**
 * Requests this many tasks before the first can be answered. The connections were used before, because libuv accepts
 * only one new connection in each turn of the event loop, and so hardly two requests would wait together. Returns the
 * first line of each answer.
 */
async function createdTogether({ hostname, port }: URL, count: number): Promise<readonly string[]> {
  const body = JSON.stringify(YEARLY);
  const request = `POST /v1/tasks HTTP/1.1\r\nhost: ${hostname}\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
  const sockets = Array.from({ length: count }, () => connect(Number(port), hostname));
  await Promise.all(sockets.map((socket) => once(socket, 'connect')));
  const firstLines = async (asked: string): Promise<readonly string[]> => {
    const answers = sockets.map((socket) => once(socket, 'data'));
    for (const socket of sockets) socket.write(asked);
    return (await Promise.all(answers)).map(([data]) => String(data).split('\r\n', 1)[0] ?? '');
  };
  await firstLines(`GET /livez HTTP/1.1\r\nhost: ${hostname}\r\n\r\n`);
  const statuses = await firstLines(request);
  for (const socket of sockets) socket.destroy();
  return statuses;
}

test('I1, known bug 29: every acknowledgement follows an fsync of the log; requests that wait together share one', async (t) => {
  await requireStrace();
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
  const node = await serve(join(directory, 'data'), { wrap: strace });
  try {
    for (let at = 0; at < ALONE; at += 1) assert.equal((await createTask(node.url, YEARLY)).status, 201);
    const statuses = await createdTogether(new URL(node.url), TOGETHER);
    assert.deepEqual(
      statuses.filter((status) => !status.startsWith('HTTP/1.1 201 ')),
      [],
    );
  } finally {
    // strace passes the signal on to the node, and ends with it.
    await node.kill('SIGTERM');
  }
  const calls = parseSyscalls(readFileSync(trace, 'utf8'));
  let synced = false;
  let fsyncs = 0;
  let answers = 0;
  let turns = 0;
  for (const call of calls) {
    if (/f(data)?sync\(\d+<[^>]*log\.db-wal>\)\s+= 0/.test(call)) {
      fsyncs += 1;
      synced = true;
    } else if (call.includes('"HTTP/1.1 201')) {
      answers += 1;
      if (synced) turns += 1;
      // Single requests each need an fsync before their answer. Of requests in the same turn, only the first answer
      // does.
      if (answers <= ALONE) assert.ok(synced, `answer ${answers} left before the log was on disk`);
      synced = false;
    }
  }
  assert.equal(answers, ALONE + TOGETHER);
  assert.ok(turns <= fsyncs);
  const shared = answers - ALONE;
  assert.ok(turns - ALONE < shared / 2, `${turns - ALONE} turns for ${shared} requests that waited together`);
  t.diagnostic(`${answers} acknowledgements in ${turns} turns, ${fsyncs} fsyncs of the log; none before its fsync`);
  removeOwn(directory);
});
