import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { join, resolve } from 'node:path';
import type { TestContext } from 'node:test';
import { startNode } from '../../src/embedded/embedded.ts';
import { captureChildOutput } from '../harness/node-process.ts';

const CLIENTS = join(import.meta.dirname, '..', '..', 'clients');

/** Runs the test suite of the Python or Go client against a dedicated node, and asserts that it passes. `folder` may be absolute. */
export async function runClientTestSuite(
  t: TestContext,
  folder: string,
  command: string,
  ...args: string[]
): Promise<void> {
  const secret = Buffer.alloc(32, 7).toString('base64');
  const token = 'token-of-the-tests';
  const node = await startNode({ dataDir: null, token, secrets: { test: secret }, log: () => {} });
  t.after(node.stop);
  const env = { ...process.env, XCRON_URL: node.url, XCRON_API_TOKEN: token, XCRON_SECRET: secret };
  const tests = captureChildOutput(spawn(command, args, { cwd: resolve(CLIENTS, folder), env }));
  assert.equal(await tests.ended, 0, tests.output());
}
