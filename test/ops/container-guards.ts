/** The checks that a pod makes before it starts. The chart and the plain manifests have the same ones. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { removeOwn } from '../../ops/tools/remove-own.mjs';

/** Runs the command of a container. Its `nats-server` only prints its arguments. */
function runContainer({ command: [program, ...words], args = [], env }, variables) {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-guard-'));
  try {
    writeFileSync(join(folder, 'nats-server'), '#!/bin/sh\necho started "$@"\n', { mode: 0o755 });
    const fixed = Object.fromEntries(env.map(({ name, value }) => [name, value]));
    const PATH = `${folder}${delimiter}${process.env.PATH}`;
    return spawnSync(program, [...words, ...args], { env: { ...fixed, ...variables, PATH }, encoding: 'utf8' });
  } finally {
    removeOwn(folder);
  }
}

export function assertStartsOnly({ initContainers: [check] }, pods) {
  for (const ordinal of [0, pods - 1, pods, 12]) {
    const { status, stdout } = runContainer(check, { POD_NAME: `my-xcron-${ordinal}` });
    assert.equal(status, ordinal < pods ? 0 : 1, `pod ${ordinal} of ${pods}`);
    if (status !== 0) assert.match(stdout, new RegExp(`does not start, because.*--replicas ${pods}\\b`, 's'));
  }
}

/** NATS 2.12 parses a route URL with each of the first characters in its password, and with none of the others. */
export function assertChecksNatsPassword(container) {
  for (const character of 'Z9!$&()*+-.:=@_~') {
    const { stdout } = runContainer(container, { PASSWORD: `hunter2${character}` });
    assert.equal(stdout, 'started --config /etc/nats/nats.conf\n', character);
  }
  for (const password of ['', ...[...'"#%\',/;<>?[\\]^`{|} \né'].map((character) => `hunter2${character}`)]) {
    const { status, stdout, stderr } = runContainer(container, { PASSWORD: password });
    assert.equal(status, 1, password);
    assert.match(stdout, /^NATS does not start, because nats-password/);
    assert.doesNotMatch(stdout + stderr, /hunter2/);
  }
}
