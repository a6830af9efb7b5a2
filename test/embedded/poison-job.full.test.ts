import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';

const APP = join(import.meta.dirname, 'crashing-app-process.ts');

for (const kind of ['handler', 'worker', 'route'])
  test(`a ${kind} that crashes an embedded application gets two free attempts, and ends as a dead letter`, async (t) => {
    const dataDir = mkdtempSync(join(tmpdir(), 'xcron-poison-'));
    let app: ChildProcess | undefined;
    // The route is served here, so that it keeps its port across the restarts.
    const route = createServer(() => app?.kill('SIGKILL')).listen(0, '127.0.0.1');
    t.after(() => {
      app?.kill('SIGKILL');
      route.close();
      removeOwn(dataDir);
    });
    await once(route, 'listening');
    const url = kind === 'route' ? `http://127.0.0.1:${(route.address() as AddressInfo).port}/` : `xcron://${kind}/`;
    async function runApp(minute: number) {
      const startsAt = new Date(Date.UTC(2027, 2, 1, 0, minute)).toISOString();
      app = spawn(process.execPath, [APP, dataDir, url, startsAt]);
      const [[, signal], stdout, stderr] = await Promise.all([once(app, 'exit'), text(app.stdout), text(app.stderr)]);
      return { signal, stdout, stderr };
    }
    for (const minute of [0, 3, 6]) {
      const { signal, stdout, stderr } = await runApp(minute);
      assert.equal(signal, 'SIGKILL', stdout + stderr);
    }
    const { signal, stdout } = await runApp(9);
    assert.equal(signal, null);
    const { state, attempts } = JSON.parse(stdout);
    assert.deepEqual([state, attempts.at(-1).error], ['failed', 'node_lost']);
  });
