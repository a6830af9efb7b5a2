import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { systemClock } from '../../../../../src/lib/base/clock.ts';
import {
  type AddressRules,
  CLUSTER_PORT_DENY_REASON,
  checkAddress,
  createSsrfGuard,
  parseCidrs,
  parseIpv6Bytes,
} from '../../../../../src/node/delivery/http/connections/ssrf-guard.ts';
import { randomizedTest } from '../../../../support/randomized.ts';
import { parseCidrList } from '../sender-fixture.ts';

const rules = (change: Partial<AddressRules> = {}): AddressRules => ({
  allowLoopback: false,
  allow: parseCidrList(),
  deny: parseCidrList(),
  own: [],
  localAddresses: [],
  ...change,
});

const denyReason = (address: string, change: Partial<AddressRules> = {}, port = 80): string | null => {
  const verdict = checkAddress(address, port, rules(change));
  return verdict.allowed ? null : verdict.reason;
};

test('the SSRF guard denies loopback, link-local, metadata, multicast and invalid addresses by default', () => {
  const denied: Record<string, readonly string[]> = {
    loopback: ['127.0.0.1', '127.255.255.254', '::1'],
    'link-local': ['169.254.0.1', 'fe80::1', 'fe80::1%eth0', 'febf::1'],
    'cloud metadata': [
      '169.254.169.254',
      '169.254.170.2',
      'fd00:ec2::254',
      'fd20:ce::254',
      '100.100.100.200',
      '168.63.129.16',
      '192.0.0.192',
      '169.254.170.23',
      'fd00:ec2::23',
      'fd00:ec2::253',
      'fd00:c1::a9fe:a9fe',
      'fd00:a9fe:a9fe::1',
      'fd00:42::42',
      '169.254.42.42',
      'fd00:100::100:200',
    ],
    unspecified: ['0.0.0.0', '0.1.2.3', '::'],
    multicast: ['224.0.0.1', '239.255.255.250', 'ff02::1'],
    broadcast: ['255.255.255.255'],
    'not an IP address': ['', 'localhost', '1.2.3', '2130706433'],
  };
  for (const [expectedReason, addresses] of Object.entries(denied))
    for (const address of addresses) assert.equal(denyReason(address), expectedReason, address);
});

test('the SSRF guard allows public and private addresses by default', () => {
  const allowed = [
    '8.8.8.8',
    '10.0.0.1',
    '172.16.0.1',
    '192.168.1.1',
    '100.64.0.1',
    '2606:4700::1111',
    'fd12:3456::1',
    'fec0::1',
  ];
  for (const address of allowed) assert.equal(denyReason(address), null, address);
  for (const address of ['127.0.0.1', '127.9.9.9', '::1', '::ffff:127.0.0.1'])
    assert.equal(denyReason(address, { allowLoopback: true }), null);
  assert.equal(denyReason('169.254.169.254', { allowLoopback: true }), 'cloud metadata');
});

test('the SSRF guard checks an IPv4 address that is embedded in an IPv6 address', () => {
  const forms: Record<string, string> = {
    mapped: '::ffff:169.254.169.254',
    'mapped, in hex': '::ffff:a9fe:a9fe',
    'mapped, spelled out': '0:0:0:0:0:ffff:a9fe:a9fe',
    compatible: '::169.254.169.254',
    translated: '::ffff:0:169.254.169.254',
    nat64: '64:ff9b::a9fe:a9fe',
    'nat64, local use /96': '64:ff9b:1::a9fe:a9fe',
    'nat64, local use /48': '64:ff9b:1:a9fe:a9:fe00::',
    '6to4': '2002:a9fe:a9fe::1',
    'teredo, client': '2001:0:808:808:0:0:5601:5601',
    'teredo, server': '2001:0:a9fe:a9fe::f7f7:f7f7',
    isatap: '2606:4700::5efe:a9fe:a9fe',
    'isatap, global': '2606:4700::200:5efe:a9fe:a9fe',
    'with a zone': '64:ff9b::a9fe:a9fe%eth0',
  };
  for (const [form, address] of Object.entries(forms)) assert.equal(denyReason(address), 'cloud metadata', form);
  assert.equal(denyReason('64:ff9b::7f00:1', { allowLoopback: true }), null);
  for (const address of ['64:ff9b::808:808', '64:ff9b:1::808:808', '64:ff9b:1:808:8:800::'])
    assert.equal(denyReason(address), null);
  assert.equal(denyReason('2002:808:808::1'), null);
  assert.equal(denyReason('::ffff:8.8.8.8'), null);
});

test('only an IPv4-mapped address is the same as its IPv4 address: every other form must pass as both', () => {
  const denied = 'denied by callback_deny';
  const forms = ['::1.2.3.4', '::102:304', '::ffff:0:1.2.3.4', '64:ff9b::1.2.3.4', '64:ff9b:1::1.2.3.4'];
  forms.push('64:ff9b:1:102:3:400::', '2002:102:304::', '2001:0:808:808::fefd:fcfb', '2001:db8::5efe:1.2.3.4');
  for (const address of forms) {
    assert.equal(denyReason(address), null, address);
    assert.equal(denyReason(address, { deny: parseCidrList('1.2.3.4') }), denied, address);
    assert.equal(
      denyReason(address, { deny: parseCidrList('::/0'), allow: parseCidrList('1.2.3.4') }),
      denied,
      address,
    );
    assert.equal(denyReason('1.2.3.4', { deny: parseCidrList(address) }), null, address);
    assert.equal(denyReason('1.2.3.4', { own: [{ host: address, port: 80 }] }), null, address);
  }
  assert.equal(denyReason('::ffff:1.2.3.4', { deny: parseCidrList('::/0') }), null);
  assert.equal(denyReason('1.2.3.4', { deny: parseCidrList('::ffff:1.2.3.4') }), denied);
  assert.equal(denyReason('127.0.0.1', { allow: parseCidrList('::127.0.0.1') }), 'loopback');
});

test('a dotted tail gives the last four bytes of an IPv6 address, and changes no other byte', () => {
  assert.deepEqual(parseIpv6Bytes('::1.2.3.4'), [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 3, 4]);
  assert.deepEqual(parseIpv6Bytes('::ffff:1.2.3.4'), [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 1, 2, 3, 4]);
});

test('the SSRF guard applies the deny list before the allow list, and both before its defaults', () => {
  const deny = parseCidrList('10.0.0.0/8', '::1');
  const allow = parseCidrList('10.1.0.0/16', '169.254.169.254', 'fe80::/10');
  assert.equal(denyReason('10.1.2.3', { deny, allow }), 'denied by callback_deny');
  assert.equal(denyReason('169.254.169.254', { deny, allow }), null);
  assert.equal(denyReason('::ffff:169.254.169.254', { deny, allow }), null);
  assert.equal(denyReason('169.254.169.253', { deny, allow }), 'link-local');
  assert.equal(denyReason('fe80::1', { deny, allow }), null);
  assert.equal(denyReason('::1', { deny, allowLoopback: true }), 'denied by callback_deny');
  // A list with only IPv4 networks does not affect IPv6 addresses, and the other way round.
  assert.equal(denyReason('10.9.9.9', { deny: parseCidrList('::/0') }), null);
  assert.equal(denyReason('fe80::1', { allow: parseCidrList('0.0.0.0/0') }), 'link-local');
  // An IPv6 address can contain an IPv4 address. Allowing the outer network does not allow the inner address.
  assert.equal(denyReason('64:ff9b::a9fe:a9fe', { allow: parseCidrList('64:ff9b::/96') }), 'cloud metadata');
});

test('an IPv4 address in an allow or deny list matches in every notation', () => {
  for (const list of [
    '10.0.0.1',
    '::ffff:10.0.0.1',
    '::ffff:a00:1',
    '0:0:0:0:0:ffff:10.0.0.1/128',
    '::FFFF:10.0.0.0/120',
  ]) {
    for (const address of ['10.0.0.1', '::ffff:10.0.0.1']) {
      assert.equal(
        denyReason(address, { deny: parseCidrList(list) }),
        'denied by callback_deny',
        `${address} by ${list}`,
      );
      assert.equal(
        denyReason(address, { deny: parseCidrList('10.0.0.0/8'), allow: parseCidrList(list) }),
        'denied by callback_deny',
      );
    }
    assert.equal(denyReason('10.0.1.1', { deny: parseCidrList(list) }), null);
    assert.equal(denyReason('127.0.0.1', { allow: parseCidrList('::ffff:127.0.0.0/104') }), null);
  }
  assert.equal(denyReason('10.9.9.9', { deny: parseCidrList('::ffff:0:0/96') }), 'denied by callback_deny');
  const short = parseCidrs(['::ffff:10.0.0.0/8']);
  assert.match(short.ok ? '' : short.error.message, /write it in IPv4 notation, such as 10\.0\.0\.0\/8/);
});

test('the SSRF guard denies the cluster’s own ports regardless of the allow list', () => {
  const own = [
    { host: '127.0.0.1', port: 8000 },
    { host: '10.0.0.2', port: 8001 },
  ];
  const open = { own, allowLoopback: true, allow: parseCidrList('0.0.0.0/0', '::/0') };
  assert.equal(denyReason('127.0.0.1', open, 8000), CLUSTER_PORT_DENY_REASON);
  assert.equal(denyReason('::ffff:127.0.0.1', open, 8000), CLUSTER_PORT_DENY_REASON);
  assert.equal(denyReason('0.0.0.0', open, 8000), CLUSTER_PORT_DENY_REASON);
  assert.equal(denyReason('10.0.0.2', open, 8001), CLUSTER_PORT_DENY_REASON);
  assert.equal(denyReason('127.0.0.1', open, 9000), null);
  assert.equal(denyReason('10.0.0.2', open, 8000), null);
});

test('with a wildcard bind, the SSRF guard denies the node’s port on every local address', () => {
  for (const host of ['0.0.0.0', '::']) {
    const change = { own: [{ host, port: 8000 }], localAddresses: ['10.0.0.5', 'fd00::5'], allowLoopback: true };
    for (const address of ['127.0.0.1', '127.0.0.2', '::1', '10.0.0.5', 'fd00::5', '0.0.0.0', '::']) {
      assert.equal(denyReason(address, change, 8000), CLUSTER_PORT_DENY_REASON, `${address} while bound to ${host}`);
    }
    assert.equal(denyReason('10.0.0.6', change, 8000), null);
  }
  const guard = createSsrfGuard({
    clock: systemClock,
    allowLoopback: true,
    allow: parseCidrList(),
    deny: parseCidrList(),
    ownAddresses: () => [{ host: '0.0.0.0', port: 8000 }],
  });
  assert.ok(guard.rules().localAddresses.includes('127.0.0.1'));
});

test('parseCidrs rejects an invalid CIDR and reports its index', () => {
  for (const bad of [
    '10.0.0.0/33',
    '10.0.0/8',
    'fd00::/129',
    'example.com',
    '',
    '10.0.0.0/-1',
    '10.0.0.0/8/8',
    'fe80::1%eth0/64',
    '1.2.3.4/',
  ]) {
    const parsed = parseCidrs(['10.0.0.0/8', bad]);
    assert.ok(!parsed.ok, bad);
    assert.equal(parsed.error.index, 1);
  }
  assert.ok(parseCidrs([' 10.0.0.1 ', '::/0', '0.0.0.0/0']).ok);
});

randomizedTest('ipv6Bytes parses full, compressed and dotted IPv6 notation to the same bytes', async () => {
  const bytes = fc.uint8Array({ minLength: 16, maxLength: 16 });
  // Many zero groups, because addresses with zeros have several short forms.
  const sparse = fc.array(fc.constantFrom(0, 0, 0, 1, 255), { minLength: 16, maxLength: 16 });
  await fc.assert(
    fc.property(fc.oneof(bytes, sparse), (wanted) => {
      const groups = Array.from({ length: 8 }, (_, at) =>
        (((wanted[2 * at] ?? 0) << 8) | (wanted[2 * at + 1] ?? 0)).toString(16),
      );
      const full = groups.join(':');
      const compressed = new URL(`http://[${full}]/`).hostname.slice(1, -1);
      assert.deepEqual(parseIpv6Bytes(full), [...wanted]);
      assert.deepEqual(parseIpv6Bytes(compressed), [...wanted]);
      const dotted = `${groups.slice(0, 6).join(':')}:${[...wanted].slice(12).join('.')}`;
      assert.deepEqual(parseIpv6Bytes(dotted), [...wanted]);
    }),
  );
});
