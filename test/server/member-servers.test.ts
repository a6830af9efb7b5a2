import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Machine } from '../../src/cli/cluster/init-machines.ts';
import { formatNatsSettings } from '../../src/cli/cluster/init-templates.ts';
import { listMemberServers } from '../../src/server/member-servers.ts';

const toMachine = (number: number): Machine => ({ name: `n${number}`, host: `fd00::${number}`, role: 'voter' });
const toUrls = (...numbers: number[]): string[] => numbers.map((number) => `tls://[fd00::${number}]:4222`);

function formatConfig(...numbers: number[]): string {
  const machines = numbers.map(toMachine);
  const keys = new Map([...machines, { name: 'operator' }].map(({ name }) => [name, 'KEY']));
  return formatNatsSettings(toMachine(3), { machines, scheme: 'https', apiNames: [] }, keys);
}

test('a diagnosis covers the remaining members, before and after the new files are copied', () => {
  for (const config of [formatConfig(1, 4, 3, 2, 5), formatConfig(3, 4, 5)])
    assert.deepEqual(listMemberServers(toUrls(3, 1, 2), config, ['n3', 'n4', 'n5']), toUrls(3, 4, 5));
});

test('a node that has not joined probes all machines, at the ports of nats_url', () => {
  const servers = [...toUrls(3, 1), 'tls://[fd00::2]:4333'];
  assert.deepEqual(listMemberServers(servers, formatConfig(1, 2, 3), []), servers);
});

test('nats_url is used if the configuration is missing or handwritten', () => {
  for (const config of ['', 'cluster { routes: ["nats://a:6222"] }'])
    assert.deepEqual(listMemberServers(toUrls(3, 1, 2), config, ['n3']), toUrls(3, 1, 2));
});
