// @needs strace

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { startNode } from '../../src/embedded/embedded.ts';
import { createTask, tryCreateTask, YEARLY_TASK } from '../harness/client.ts';
import { COMPILE_CACHE_DIR, captureChildOutput } from '../harness/node-process.ts';
import { until } from '../harness/wait.ts';

const NODE = fileURLToPath(new URL('full-disk-process.ts', import.meta.url));

for (const mode of ['alone', 'inside']) {
  test(`a node restarts itself after a full disk, at the same address and with all acknowledged tasks: ${mode}`, async () => {
    const directory = mkdtempSync(join(tmpdir(), 'xcron-full-'));
    await (await startNode({ dataDir: directory })).stop();
    // One write fails with ENOSPC, and later writes succeed.
    const log = join(directory, 'group-0', 'log.db-wal');
    const fault = ['-P', log, '-e', 'trace=pwrite64', '-e', 'inject=pwrite64:error=ENOSPC:when=60'];
    const traced = ['-f', '--seccomp-bpf', '-o', '/dev/null', ...fault, process.execPath, NODE, directory, mode];
    const child = spawn('strace', traced, { env: { PATH: process.env.PATH, NODE_COMPILE_CACHE: COMPILE_CACHE_DIR } });
    const { output, ended } = captureChildOutput(child);
    try {
      const readyCount = () => output().split(/"(?:msg|message)":"ready"/).length - 1;
      await until(() => readyCount() === 1 && output().includes('listens on'), output);
      const url = /listens on (http:\S+)/.exec(output())?.[1] ?? '';
      const acknowledged: string[] = [];
      await until(async () => {
        const { status, taskId } = await tryCreateTask(url, YEARLY_TASK).catch(() => ({ status: 0 }));
        if (status === 201) acknowledged.push(taskId);
        return status !== 201;
      }, output);
      await until(() => readyCount() === 2, output);
      assert.match(output(), /the disk has free space again/);
      assert.ok(acknowledged.length > 0);
      for (const id of acknowledged) assert.equal((await fetch(`${url}/v1/tasks/${id}`)).status, 200);
      await createTask(url, YEARLY_TASK);
    } finally {
      const [node] = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').split(' ');
      process.kill(Number(node), 'SIGTERM');
      assert.equal(await ended, 0, output());
      removeOwn(directory);
    }
  });
}
