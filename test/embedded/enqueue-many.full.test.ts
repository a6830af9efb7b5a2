import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { defineJob } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';

test('enqueueMany returns the error of each bad item, and the other items run', async (t) => {
  const clock = movableClock();
  const node = await startNode({ clock });
  t.after(() => node.stop());
  const echo = defineJob('echo', { input: z.string(), run: ({ data }) => data });
  const app = node.client.app('shop', { echo });
  const outcomes = await app.echo.enqueueMany([
    { data: 'now' },
    { data: 'replaced', key: 'k', delay: '1h' },
    { data: 'later', key: 'k', delay: '2h' },
    { data: 1 } as never,
    { data: '', dealy: '1s' } as never,
    { data: '', timeoutMs: 1 } as never,
    null as never,
    { data: '', delay: 'soon' },
    { data: 'x'.repeat(800_000) },
    { data: 'x'.repeat(3_000_000) },
  ]);
  const expected = [
    /is invalid/,
    /no option dealy/,
    /no option timeoutMs/,
    /must be an object/,
    /not a duration/,
    /800002 bytes.*786432/,
    /3000002 bytes.*786432/,
  ];
  assert.equal(outcomes.length, 3 + expected.length);
  for (const [at, message] of expected.entries()) assert.match((outcomes[3 + at] as Error).message, message);
  await app.work();
  await clock.advance('3h');
  const results = outcomes.slice(0, 3).map((outcome) => (outcome instanceof Error ? outcome : outcome.result()));
  assert.deepEqual(await Promise.all(results), ['now', 'later', 'later']);
});
