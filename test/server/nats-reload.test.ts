import assert from 'node:assert/strict';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { pino } from 'pino';
import { loadConfiguration, loadPeeringSettings } from '../../src/server/config/configuration.ts';
import { readSmallTextFile } from '../../src/server/config/read-text-file.ts';
import { enableCredentialReload } from '../../src/server/nats-reload.ts';
import { createFrameSigner } from '../../src/transport/frame.ts';
import { createTemporaryDirectory } from '../cli/cli-harness.ts';

test('a node follows its cluster secret file, and keeps the secret while the file is unusable', async (t) => {
  const first = 'the-first-cluster-secret';
  const second = 'the-second-cluster-secret';
  const file = join(createTemporaryDirectory(t), 'secret');
  writeFileSync(file, first);
  const flags = { natsUrl: 'nats://127.0.0.1:1', clusterSecretFile: file };
  const loaded = loadConfiguration({ flags, environment: {}, readText: readSmallTextFile });
  assert.ok(loaded.ok);
  const peering = loadPeeringSettings(loaded, readSmallTextFile);
  assert.ok(peering.ok && peering.value !== null);
  let nowMs = 0;
  const lines: string[] = [];
  const log = pino({}, { write: (line) => lines.push(line) });
  const { secret } = await enableCredentialReload(peering.value, { monotonicMs: () => nowMs }, log);
  const signer = createFrameSigner(secret);
  const content = Buffer.from('content');
  const listAcceptedAfter = (ms: number): string[] => {
    nowMs += ms;
    const signature = Buffer.from(signer.sign('a', content));
    return [first, second].filter((one) => signature.equals(createFrameSigner(one).sign('a', content)));
  };

  writeFileSync(file, `${second}\n`);
  assert.deepEqual(listAcceptedAfter(999), [first]);
  assert.deepEqual(listAcceptedAfter(1), [second]);
  writeFileSync(file, 'too-short');
  assert.deepEqual(listAcceptedAfter(1_000), [second]);
  renameSync(file, `${file}.old`);
  assert.deepEqual(listAcceptedAfter(1_000), [second]);
  writeFileSync(file, first);
  assert.deepEqual(listAcceptedAfter(1_000), [first]);
  assert.deepEqual(
    lines.map((line) => /changed|unusable/.exec(line)?.[0]),
    ['changed', 'unusable', 'changed'],
  );
  assert.doesNotMatch(lines.join(), /-cluster-secret|too-short/);
});
