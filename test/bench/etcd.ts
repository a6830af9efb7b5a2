import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { reservePort } from '../harness/ports.ts';
import type { LoadResult } from './load.ts';
import { createTempDir, spawnServer } from './own-servers.ts';

/** Three local etcd members with default settings: a comparison with the same durability guarantee. */
const KEY = Buffer.from('task');
const VALUE = Buffer.from('{"type":1,"format":"0 0 1 1 *","callback":{"url":"http://127.0.0.1:9/run"}}');

export const PUT = {
  path: '/v3/kv/put',
  body: JSON.stringify({ key: KEY.toString('base64'), value: VALUE.toString('base64') }),
  expect: '"revision"',
};

/** A `PutRequest` of etcd's rpc.proto has the key in field 1 and the value in field 2. Both are shorter than 128 bytes. */
const PUT_REQUEST = Buffer.from([0x0a, KEY.length, ...KEY, 0x12, VALUE.length, ...VALUE]);
/** gRPC puts a flag for compression and four bytes of length before each message. */
const GRPC_PUT = Buffer.from([0, 0, 0, 0, PUT_REQUEST.length, ...PUT_REQUEST]);

async function readRevision(port: number): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${port}${PUT.path}`, { method: 'POST', body: PUT.body });
  return Number(((await response.json()) as { header: { revision: string } }).header.revision);
}

/**
 * Measures puts over gRPC on a single connection, as etcd's own client uses it. The load generator is h2load, which is
 * written in C like wrk.
 */
export async function measureGrpcPuts(
  h2load: string,
  port: number,
  concurrency: number,
  seconds: number,
): Promise<Pick<LoadResult, 'perSecond' | 'p99Ms'>> {
  await using cleanup = new AsyncDisposableStack();
  const folder = createTempDir(cleanup, 'h2load');
  const data = join(folder, 'put');
  const log = join(folder, 'log');
  writeFileSync(data, GRPC_PUT);
  const before = await readRevision(port);
  await promisify(execFile)(h2load, [
    ...['--clients=1', `--max-concurrent-streams=${concurrency}`, '--warm-up-time=1', `--duration=${seconds}`],
    ...['--header=content-type: application/grpc', '--header=te: trailers', `--data=${data}`, `--log-file=${log}`],
    `http://127.0.0.1:${port}/etcdserverpb.KV/Put`,
  ]);
  // Each line has the start time, the status, and the latency in microseconds.
  const lines = readFileSync(log, 'utf8').trim().split('\n');
  const tookUs = Float64Array.from(lines, (line) => Number(line.split('\t')[2])).sort();
  // gRPC reports errors with status 200.
  const written = (await readRevision(port)) - before;
  if (written < tookUs.length) throw new Error(`${tookUs.length} responses, but ${written} puts in etcd`);
  return { perSecond: tookUs.length / seconds, p99Ms: (tookUs[Math.floor(tookUs.length * 0.99)] ?? 0) / 1_000 };
}

async function isLeader(port: number): Promise<boolean> {
  try {
    const response = await fetch(`http://127.0.0.1:${port}/v3/maintenance/status`, { method: 'POST', body: '{}' });
    const { header, leader } = (await response.json()) as { header?: { member_id: string }; leader?: string };
    return leader !== undefined && leader !== '0' && leader === header?.member_id;
  } catch {
    return false;
  }
}

/** Starts a three-member etcd cluster and resolves to the leader's port. */
export async function startEtcd(cleanup: AsyncDisposableStack, program: string): Promise<number> {
  const folder = createTempDir(cleanup, 'etcd');
  const members: { name: string; client: string; peer: string; port: number }[] = [];
  for (const name of ['e1', 'e2', 'e3']) {
    const port = await reservePort();
    const client = `http://127.0.0.1:${port}`;
    const peer = `http://127.0.0.1:${await reservePort()}`;
    members.push({ name, client, peer, port });
  }
  const all = members.map(({ name, peer }) => `${name}=${peer}`).join(',');
  const children = members.map(({ name, client, peer }) => {
    const where = ['--name', name, '--data-dir', join(folder, name), '--initial-cluster', all];
    const peers = ['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer];
    const clients = ['--listen-client-urls', client, '--advertise-client-urls', client];
    return spawnServer(cleanup, program, [...where, ...peers, ...clients]);
  });
  for (;;) {
    if (children.some(({ exitCode }) => exitCode !== null)) throw new Error('etcd ended');
    for (const { port } of members) if (await isLeader(port)) return port;
  }
}
