import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { PathSpeeds, SLOW_REQUEST_MS, TRACKED_PATHS_MAX } from '../../src/dispatch/target-places.ts';
import { TARGET_CLAIMS_MAX, TARGET_LINE_MAX } from '../../src/node/limits.ts';
import { until } from '../whole/serving.ts';
import { create, withNode } from './running-node.ts';

test('a path is slow until it answers in time, and quick for a while after that, whatever its query', () => {
  const speeds = new PathSpeeds();
  const linesOf = (nowMs: number) =>
    ['/report', '/report?of=2', '/'].map((path) => speeds.laneOf('http://a', `http://a${path}`, nowMs));
  assert.deepEqual(linesOf(0), [undefined, undefined, undefined]);
  speeds.record('http://a', 'http://a/report?of=1', SLOW_REQUEST_MS, 0);
  assert.deepEqual(linesOf(0), ['slow paths', 'slow paths', undefined]);
  speeds.record('http://a', 'http://a/report?of=3', SLOW_REQUEST_MS - 1, 1_000);
  assert.deepEqual(linesOf(1_000), [undefined, undefined, 'other paths']);
  assert.equal(speeds.laneOf('http://b', 'http://b/', 1_000), undefined, 'no other path needs its places');
  speeds.record('http://a', 'http://a/', 0, 11_000);
  assert.deepEqual(linesOf(13_000), [undefined, undefined, undefined], 'beside slow paths, it stays quick for longer');
  speeds.record('http://a', 'http://a/', 0, 61_000);
  assert.deepEqual(linesOf(61_000), ['other paths', 'other paths', undefined], 'it may hang by now');
});

test('the paths that were called last are remembered, however many there were before', () => {
  for (const [tookMs, known] of [
    [0, undefined],
    [SLOW_REQUEST_MS, 'slow paths'],
  ] as const) {
    const speeds = new PathSpeeds();
    const note = (path: string, nowMs: number): void => speeds.record('http://a', `http://a${path}`, tookMs, nowMs);
    for (const path of ['/again', '/first']) note(path, 0);
    for (let at = 2; at < TRACKED_PATHS_MAX; at += 1) note(`/once/${at}`, 0);
    for (const path of ['/again', '/new']) note(path, 1_000);
    speeds.record('http://a', 'http://a/quick', 0, 1_000);
    assert.deepEqual(
      ['/first', '/again', '/new'].map((path) => speeds.laneOf('http://a', `http://a${path}`, 1_000)),
      ['other paths', known, known],
    );
  }
});

for (const [paths, pathOf] of [
  ['one path that hangs', () => '/hangs'],
  ['paths that hang', (at: number) => `/hangs/${at}`],
] as const)
  test(`hundreds of tasks that call ${paths} leave places to a path of their host that was quick a moment ago`, async () => {
    let hung = 0;
    let calm = 0;
    let isOpen = false;
    const server = createServer((request, response) => {
      request.resume();
      if (request.url === '/calm') calm += 1;
      else hung += 1;
      if (request.url === '/calm' || isOpen) response.end();
    });
    await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening));
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const callback = (path: string) => ({ url: `${url}${path}`, method: 'POST', headers: {}, body: null }) as const;
    const afterMore = (count: number): Promise<void> => {
      const from = calm;
      return until(
        () => calm >= from + count,
        () => `${hung} hang, and ${calm - from} of ${count} were answered since`,
      );
    };
    try {
      await withNode(async (node) => {
        await create(node, { schedule: '* * * * * *', callback: callback('/calm') });
        await afterMore(1);
        const hangs = { schedule: String(Date.now()), timeoutMs: 600_000 };
        const tasks = Array.from({ length: 2 * (TARGET_CLAIMS_MAX + TARGET_LINE_MAX) }, (_, at) =>
          create(node, { ...hangs, callback: callback(pathOf(at)) }),
        );
        await Promise.all(tasks);
        await until(
          () => hung >= TARGET_CLAIMS_MAX / 2,
          () => `${hung} hang`,
        );
        await afterMore(3);
        isOpen = true;
        server.closeAllConnections();
      });
    } finally {
      server.closeAllConnections();
      server.close();
    }
  });
