import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { brotliCompressSync, gzipSync } from 'node:zlib';
import { until } from '../../../harness/wait.ts';
import { readPeakMemoryBytes } from '../../aging/observed-node.ts';
import { startBenchNode } from '../../own-servers.ts';
import { post } from '../jobs.ts';
import { formatMb, type ScaleScenario } from '../usage.ts';

/** The peak memory of a node whose open requests all get 1 MB at the same moment, under a `json` rule. */
const BODY_BYTES = 1_000_000;
const TIMEOUT_MS = 600_000;
const POLL_INTERVAL_MS = 1_000;
const ROWS = [
  { responses: 1_280, hosts: 20, coding: 'identity' },
  { responses: 3_840, hosts: 20, coding: 'identity' },
  { responses: 3_840, hosts: 60, coding: 'identity' },
  { responses: 1_280, hosts: 20, coding: 'gzip' },
  { responses: 1_280, hosts: 20, coding: 'br' },
] as const;
type Row = (typeof ROWS)[number];

/** With gzip, the body stays large. With Brotli, it is tiny until it is decompressed. */
function createBody(coding: Row['coding']): Buffer {
  const data = coding === 'br' ? 'x'.repeat(BODY_BYTES) : randomBytes(BODY_BYTES / 2).toString('hex');
  const body = Buffer.from(JSON.stringify({ code: 0, data }));
  if (coding === 'identity') return body;
  return coding === 'gzip' ? gzipSync(body) : brotliCompressSync(body);
}

/** A withheld attempt was not sent, so it does not count. */
async function readAttempts(url: string): Promise<{ readonly count: number; readonly results: string }> {
  const page = await (await fetch(`${url}/metrics`)).text();
  const rows = [...page.matchAll(/^xcron_attempts_total\{result="(?!withheld)(\w+)"\} ([1-9]\d*)$/gm)];
  return {
    count: rows.reduce((sum, [, , count]) => sum + Number(count), 0),
    results: rows.map(([, result, count]) => `${count} ${result}`).join(', '),
  };
}

async function measureRow({ responses, hosts, coding }: Row, share: number): Promise<string> {
  await using cleanup = new AsyncDisposableStack();
  const body = createBody(coding);
  const headers = { 'content-type': 'application/json', 'content-encoding': coding };
  const gate = Promise.withResolvers<void>();
  let requests = 0;
  const servers = Array.from({ length: hosts }, () =>
    cleanup.use(
      createServer(async (_, response) => {
        requests += 1;
        await gate.promise;
        response.writeHead(200, headers).end(body);
      }),
    ),
  );
  const [node] = await startBenchNode(cleanup);
  const perHost = Math.ceil((responses * share) / hosts);
  const tasks = perHost * hosts;
  for (const server of servers) {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const task = {
      schedule: new Date().toISOString(),
      timeout: '10m',
      callback: { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/` },
      success_if: { json: { code: 0 } },
    };
    await Promise.all(Array.from({ length: perHost }, () => post(node, '/v1/tasks', task)));
  }
  let open = 0;
  while (open === 0 || open < requests) {
    open = requests;
    await sleep(POLL_INTERVAL_MS);
  }
  gate.resolve();
  const startedMs = performance.now();
  const describe = async (): Promise<string> => (await readAttempts(node.url)).results;
  await until(
    async () => (await sleep(POLL_INTERVAL_MS, node.url).then(readAttempts)).count >= tasks,
    describe,
    TIMEOUT_MS,
  );
  const seconds = ((performance.now() - startedMs) / 1_000).toFixed(1);
  return `${tasks} responses from ${hosts} hosts, ${open} at once, ${coding}: peak ${formatMb(readPeakMemoryBytes(node))}, ${await describe()} in ${seconds} s`;
}

export const measure: ScaleScenario = async (_, share) => {
  const lines: string[] = [];
  for (const row of ROWS) lines.push(await measureRow(row, share));
  return lines;
};
