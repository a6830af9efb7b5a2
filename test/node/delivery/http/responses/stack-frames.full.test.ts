import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shortenStacks } from '../../../../../src/node/delivery/http/responses/stack-frames.ts';

const printFrames = (...lines: readonly number[]): string =>
  lines.map((line) => `\tat shop.Importer.step(Importer.java:${line})\n`).join('');

test('each stack of a chain keeps its message, and its first and last frame', () => {
  const first = 'import failed\n';
  const second = 'Caused by: no price\n';
  const third = `Caused by: timeout\n${printFrames(8, 9)}`;
  assert.equal(
    shortenStacks(first + printFrames(1, 2, 3, 4) + second + printFrames(5, 6, 7) + third),
    `${first}${printFrames(1)}[…]\n${printFrames(4)}${second}${printFrames(5)}[…]\n${printFrames(7)}${third}`,
  );
});

/** A line is 16 times as long as the largest body that is kept, so a pattern with quadratic work would hang here. */
test('a huge line that nearly is a frame is kept', () => {
  for (const start of ['', '#1 ', 'at ', 'at a.b(', 'at a (', 'at a [as '])
    for (const unit of [' ', 'a', '1', 'a.', '.a(1', ':1', 'a (', 'index 1']) {
      const line = `${start}${unit.repeat(2 ** 20 / unit.length)}!`;
      const text = `${printFrames(1)}${line}\n${printFrames(2)}`;
      assert.ok(shortenStacks(text) === text, `${start}${unit}`);
    }
});
