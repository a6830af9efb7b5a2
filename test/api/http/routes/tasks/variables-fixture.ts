import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { removeOwn } from '../../../../../ops/tools/remove-own.mjs';
import { movableClock, startNode } from '../../../../../src/embedded/embedded.ts';
import { startCallbackTarget } from '../../../../embedded/callback-target.ts';

export const SIGNING_KEY = Buffer.alloc(32, 7);
/** Half an hour after midnight, when the date in Berlin is not that in UTC. */
export const NIGHTLY = { schedule: '30 0 * * *', timezone: 'Europe/Berlin' };

/** Starts a node with a movable clock and the secret `signing`, and a target. */
export async function startVariables(t: TestContext, startsAt = '2027-03-01T12:00:00Z', timezone = 'UTC') {
  const clock = movableClock(startsAt);
  const directory = mkdtempSync(join(tmpdir(), 'xcron-variables-'));
  writeFileSync(join(directory, 'signing'), `whsec_${SIGNING_KEY.toString('base64')}`, { mode: 0o600 });
  const node = await startNode({ clock, timezone, settings: { secrets_dir: directory } });
  const target = await startCallbackTarget();
  t.after(async () => {
    await node.stop();
    await target.close();
    removeOwn(directory);
  });
  const failing = new Set<string>();
  target.respond = ({ path }) => (failing.has(path) ? 400 : 204);

  async function request(method: string, path: string, body?: object) {
    const payload = body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } };
    const response = await fetch(`${node.url}${path}`, { method, ...payload });
    const text = await response.text();
    return { ok: response.ok, text, json: JSON.parse(text) };
  }
  async function succeed(method: string, path: string, body?: object) {
    const { ok, text, json } = await request(method, path, body);
    assert.ok(ok, text);
    return json;
  }
  const toTask = (key: string, fields: object) => ({
    variables: 'url',
    callback: { url: `${target.url}/${key}/\${run.date}` },
    ...fields,
  });
  let takenCount = 0;
  return {
    clock,
    target,
    url: node.url,
    directory,
    /** The paths that get a permanent failure. */
    failing,
    request,
    succeed,
    toTask,
    put: (key: string, fields: object) => succeed('PUT', `/v1/tasks/key:${key}`, toTask(key, fields)),
    patch: (key: string, fields: object) => succeed('PATCH', `/v1/tasks/key:${key}`, fields),
    /** Posts an action, and lets its runs finish. */
    async act(key: string, action: string, body: object = {}) {
      const json = await succeed('POST', `/v1/tasks/key:${key}/${action}`, body);
      await clock.advance('5s');
      return json;
    },
    /** Returns the paths that were requested since the previous call. */
    takePaths(): string[] {
      const paths = target.received.slice(takenCount).map(({ path }) => path);
      takenCount += paths.length;
      return paths;
    },
  };
}
