import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { appendFileSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { NATS_SERVER, programOf } from '../../../ops/tools/system-tools.ts';
import { runCliInProcess } from '../../cli/cli-harness.ts';
import { captureChildOutput, spawnNode } from '../../harness/node-process.ts';

/** A cluster from `xcron cluster init` in which n1 and n3 run. The fake machine is n2, so no default id fits it. */
export interface InitializedCluster {
  /** The folder of n2. */
  readonly folder: string;
  /** The address of n2. */
  readonly url: string;
  killOthers(): Promise<void>;
  remove(): Promise<void>;
}

export async function startInitializedCluster(): Promise<InitializedCluster> {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-runbook-cluster-'));
  // The ports are fixed, so the cluster has its own loopback addresses.
  const network = `127.${randomInt(1, 255)}.${randomInt(255)}`;
  const machines = [1, 2, 3].map((at) => `n${at}=${network}.${at}`);
  const { code, err } = await runCliInProcess(['cluster', 'init', ...machines, '--dir', directory]);
  assert.equal(code, 0, err);
  const findSettings = (name: string): string => join(directory, name, 'xcron.toml');
  for (const name of ['n1', 'n2', 'n3']) appendFileSync(findSettings(name), 'election_timeout = "3s"\n');
  const environment = { XCRON_NATS_SERVER: programOf(NATS_SERVER) };
  const others = ['n1', 'n3'].map((name) =>
    captureChildOutput(spawnNode(['--config', findSettings(name)], { environment })),
  );
  const killOthers = async (): Promise<void> => {
    for (const other of others) other.process.kill('SIGKILL');
    await Promise.all(others.map(({ ended }) => ended));
  };
  return {
    folder: join(directory, 'n2'),
    url: `https://${network}.2:8000`,
    killOthers,
    async remove() {
      await killOthers();
      removeOwn(directory);
    },
  };
}
