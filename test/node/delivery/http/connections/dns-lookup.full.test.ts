import assert from 'node:assert/strict';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { type Clock, systemClock } from '../../../../../src/lib/base/clock.ts';
import {
  createNameServerProbe,
  createSharedDnsLookup,
  type DnsLookup,
} from '../../../../../src/node/delivery/http/connections/dns-lookup.ts';
import { createSteppedClock } from '../../../../support/stepped-clock.ts';
import { until } from '../sender-fixture.ts';

/**
 * Creates a shared lookup over a fake resolver. Lookups hang until the test ends them, except for names that start with
 * "fine". The name servers of names that start with "dead" do not respond until the name is added to `recovered`.
 */
function createLookupFixture(t: TestContext, concurrency: number, clock: Clock = systemClock) {
  const recovered = new Set<string>();
  let isTestDone = false;
  t.after(() => {
    isTestDone = true;
  });
  const hanging = new Map<string, () => void>();
  const started: string[] = [];
  const probed: string[] = [];
  const lookup: DnsLookup = (hostname, _options, found) => {
    started.push(hostname);
    const respond = () => found(null, [{ address: '127.0.0.1', family: 4 }]);
    if (hostname.startsWith('fine') || recovered.has(hostname)) setImmediate(respond);
    else hanging.set(hostname, respond);
  };
  const probeNameServers = async (hostname: string) => {
    probed.push(hostname);
    return !hostname.startsWith('dead') || recovered.has(hostname);
  };
  const resolveName = createSharedDnsLookup({ lookup, probeNameServers, clock, concurrency });
  const resolved: string[] = [];
  return {
    started,
    probed,
    resolved,
    recovered,
    request: (hostname: string, isAwaited = () => true) =>
      resolveName(
        hostname,
        () => !isTestDone && isAwaited(),
        () => resolved.push(hostname),
      ),
    end(hostname: string) {
      hanging.get(hostname)?.();
      hanging.delete(hostname);
    },
  };
}

const numberedNames = (name: string, count: number) => Array.from({ length: count }, (_, n) => `${name}${n}`);

test('any number of hanging DNS lookups do not block lookups of healthy names', async (t) => {
  const { request, started, resolved } = createLookupFixture(t, 4);
  for (const name of [...numberedNames('dead', 100), ...numberedNames('fine', 20)]) request(name);
  await until('all healthy names are resolved', () => resolved.length === 20);
  assert.deepEqual(
    started.filter((name) => name.startsWith('dead')),
    ['dead0', 'dead1'],
  );
});

test('a queued DNS lookup is resolved as soon as the name servers for its host recover', async (t) => {
  const { request, resolved, probed, recovered } = createLookupFixture(t, 2);
  request('dead0');
  request('dead1');
  await until('its name servers were probed', () => probed.includes('dead1'));
  recovered.add('dead1');
  await until('the name is resolved', () => resolved.includes('dead1'));
});

test('no name server is probed while lookups complete normally', async (t) => {
  const timers: (() => void)[] = [];
  const clock: Clock = {
    ...systemClock,
    setTimer(_delayMs, run) {
      timers.push(run);
      return { cancel() {} };
    },
  };
  const { request, resolved, probed } = createLookupFixture(t, 2, clock);
  for (const name of numberedNames('fine', 50)) request(name);
  await until('all are looked up', () => resolved.length === 50);
  for (const run of timers) run();
  assert.deepEqual([timers.length, probed], [49, []]);
});

test('a queued DNS lookup starts when a hanging lookup ends, unless no caller still needs it', async (t) => {
  const { request, end, started } = createLookupFixture(t, 2);
  let isAwaited = true;
  request('dead0');
  request('dead1', () => isAwaited);
  request('dead2', () => isAwaited);
  request('dead2');
  isAwaited = false;
  assert.deepEqual(started, ['dead0']);
  end('dead0');
  assert.deepEqual(started, ['dead0', 'dead2']);
  request('dead1');
  end('dead2');
  assert.deepEqual(started, ['dead0', 'dead2', 'dead1']);
});

test('host names whose DNS lookups hung before get few lookup slots when requested again, so other names still resolve', async (t) => {
  let nowMs = 0;
  const clock: Clock = {
    ...systemClock,
    monotonicMs: () => nowMs,
    setTimer: (_delayMs, run) => systemClock.setTimer(0, run),
  };
  const { request, end, started, resolved } = createLookupFixture(t, 16, clock);
  const hanging = (): readonly string[] => started.filter((name) => name.startsWith('mdns'));
  for (const name of [...numberedNames('dead', 8), ...numberedNames('mdns', 6)]) request(name);
  await until('their name servers have responded', () => hanging().length === 6);
  nowMs += 5_000;
  for (const name of numberedNames('mdns', 6)) end(name);
  // Their cached results expire.
  nowMs += 30_000;
  for (const name of numberedNames('mdns', 6)) request(name);
  await until('some slow names get a slot again', () => hanging().length === 8);
  for (const name of numberedNames('fine', 20)) request(name);
  await until('all others are looked up', () => resolved.length === 26);
  assert.equal(hanging().length, 8);
});

for (const [title, tookMs, error, expected] of [
  ['the result of a slow lookup is reused for 30 seconds', 5_000, null, [1, 1, 2]],
  ['the result of a quick lookup is not reused', 999, null, [1, 2, 3]],
  ['the failure of a slow lookup is not reused', 5_000, new Error('EAI_AGAIN'), [1, 2, 3]],
] as const)
  test(title, async () => {
    const clock = createSteppedClock(0);
    const addresses = error === null ? [{ address: '127.0.0.1', family: 4 }] : [];
    let lookups = 0;
    const lookup: DnsLookup = (_hostname, _options, found) => {
      lookups += 1;
      clock.pass(tookMs);
      found(error, addresses);
    };
    const resolveName = createSharedDnsLookup({ lookup, probeNameServers: async () => true, clock, concurrency: 2 });
    const counts: number[] = [];
    for (const afterMs of [0, 29_999, 1]) {
      clock.pass(afterMs);
      const result = await new Promise((resolve) =>
        resolveName(
          'app.example',
          () => true,
          (...found) => resolve(found),
        ),
      );
      assert.deepEqual(result, [error, addresses]);
      counts.push(lookups);
    }
    assert.deepEqual(counts, expected);
  });

const HEADER_BYTES = 12;
const IPV6 = 28;

/** Starts a name server that responds to every query with NXDOMAIN, or not at all if `isSilent` returns true. */
async function startNameServer(t: TestContext, isSilent: (name: string, type: number) => boolean): Promise<string> {
  const socket = createSocket('udp4');
  socket.on('message', (query, from) => {
    const labels: string[] = [];
    let at = HEADER_BYTES;
    for (let length = query.readUInt8(at); length > 0; length = query.readUInt8(at)) {
      labels.push(query.toString('latin1', at + 1, at + 1 + length));
      at += 1 + length;
    }
    if (isSilent(labels.join('.').toLowerCase(), query.readUInt16BE(at + 1))) return;
    const response = Buffer.from(query.subarray(0, at + 5));
    response.writeUInt16BE(0x8183, 2);
    response.fill(0, 6, HEADER_BYTES);
    socket.send(response, from.port, from.address);
  });
  socket.bind(0, '127.0.0.1');
  t.after(() => socket.close());
  await once(socket, 'listening');
  return `127.0.0.1:${socket.address().port}`;
}

test('the name server probe succeeds only if both the A and the AAAA query get a response', async (t) => {
  const server = await startNameServer(
    t,
    (name, type) => name === 'dead.example' || (name === 'half.example' && type === IPV6),
  );
  const probeNameServers = createNameServerProbe([server]);
  const results = ['dead.example', 'half.example', 'unknown.example'].map((name) => probeNameServers(name));
  assert.deepEqual(await Promise.all(results), [false, false, true]);
});

test('the name server probe succeeds without a query for a name in the hosts file', async (t) => {
  const server = await startNameServer(t, () => true);
  assert.equal(await createNameServerProbe([server])('localhost'), true);
});
