import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { pino } from 'pino';
import { composeNode, formatJoinCommand } from '../../src/server/compose-node.ts';
import { loadConfiguration, loadPeeringSettings } from '../../src/server/config/configuration.ts';
import { probeListenAddress } from '../../src/server/config/listen-address.ts';
import type { SettingName, SettingValues } from '../../src/server/config/settings.ts';
import { createDiskFullAlert } from '../../src/server/disk-full-alert.ts';
import { readPackageManifest } from '../../src/server/version.ts';
import { createTemporaryDirectory, occupyPort } from '../cli/cli-harness.ts';
import { reservePort } from '../harness/ports.ts';

/** Starts a node that tries to discover its cluster through unreachable NATS servers. */
function startTestNode(dataDir: string, httpPort: number, change = (same: SettingValues): SettingValues => same) {
  const given: Partial<Record<SettingName, string>> = {
    dataDir,
    httpPort: String(httpPort),
    natsUrl: 'nats://127.0.0.1:1',
    natsEvents: 'true',
  };
  const loaded = loadConfiguration({ flags: given, environment: {}, readText: () => null });
  assert.ok(loaded.ok);
  const peering = loadPeeringSettings(loaded, () => null);
  assert.ok(peering.ok);
  return composeNode({
    values: change(loaded.values),
    peering: peering.value,
    certificate: null,
    log: pino({ level: 'silent' }),
    manifest: readPackageManifest(),
    environment: {},
    onInvariantViolation: (error) => assert.fail(error),
    restart: assert.fail,
    diskAlert: createDiskFullAlert(loaded.values, pino({ level: 'silent' })),
  });
}

/** Each setting is read at a different stage of startup, after the named resource has been opened. */
const FAILURE_POINTS: readonly (readonly [setting: SettingName, open: string])[] = [
  ['apiToken', 'the data directory'],
  ['natsUser', 'the port'],
  ['natsEvents', 'the operations over NATS'],
];

test('composeNode closes everything that it opened if startup fails at any stage', async (t) => {
  const dataDir = join(createTemporaryDirectory(t), 'data');
  const port = await reservePort();
  for (const [setting, open] of FAILURE_POINTS) {
    const unreadable = (values: SettingValues): SettingValues =>
      new Proxy(values, {
        get(all, name) {
          if (name === setting) throw new Error(`cannot read ${setting}`);
          return Reflect.get(all, name);
        },
      });
    await assert.rejects(startTestNode(dataDir, port, unreadable), new RegExp(`cannot read ${setting}`));
    assert.equal(await probeListenAddress('127.0.0.1', port), null, `with ${open} open`);
  }
  const portInUse = await startTestNode(dataDir, await occupyPort(t));
  assert.equal(portInUse.ok ? null : portInUse.error.code, 'EADDRINUSE');
  // Only one node can lock a directory, so this start proves that the failed ones released the lock.
  const last = await startTestNode(dataDir, port);
  assert.ok(last.ok);
  await last.value.stop();
  assert.equal(await probeListenAddress('127.0.0.1', port), null);
});

test('the join command contains the cluster name and the NATS URLs without credentials', () => {
  const natsUrl = ['nats://user:secret@10.0.0.1:4222', '10.0.0.2:4222', 'tls://nats.example.com'];
  assert.equal(
    formatJoinCommand({ natsUrl, cluster: 'demo', natsTlsFirst: false }),
    'xcron serve --join --node-id NAME --cluster demo --nats-url nats://10.0.0.1:4222,nats://10.0.0.2:4222,tls://nats.example.com',
  );
  assert.match(formatJoinCommand({ natsUrl, cluster: 'demo', natsTlsFirst: true }) ?? '', / --nats-tls-first$/);
  assert.equal(formatJoinCommand({ natsUrl: [], cluster: 'demo', natsTlsFirst: false }), null);
});
