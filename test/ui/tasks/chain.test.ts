import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ChainStep } from '../../../src/ui/api/responses.ts';
import { BOX, layOutChain } from '../../../src/ui/tasks/chain/chain-layout.ts';
import { chainPollIntervalMs } from '../../../src/ui/tasks/chain/use-chain.ts';

const step = (key: string, depth: number, ...after: string[]): ChainStep => ({
  id: key,
  key,
  name: null,
  after,
  depth,
  paused: false,
  due_at: null,
  run: null,
});

test('a line that skips columns passes behind no box, and every link is drawn', () => {
  const steps = [step('a', 0, 'root'), step('b', 1, 'a'), step('c', 2, 'b', 'rates'), step('d', 3, 'a', 'c', 'root')];
  const { boxes, lines } = layOutChain(steps);
  assert.deepEqual(boxes.map(({ name }) => name).toSorted(), ['a', 'b', 'c', 'd', 'rates', 'root']);
  for (const { name, x, y } of boxes)
    for (const { from, to } of lines) {
      const isInColumn = from.x < x + BOX.width && x < to.x;
      assert.ok(!isInColumn || Math.max(from.y, to.y) < y || Math.min(from.y, to.y) > y + BOX.height, name);
    }
  const findSources = (x: number, y: number): string[] =>
    lines
      .filter(({ to }) => to.x === x && to.y === y)
      .flatMap(({ from }) => {
        const box = boxes.find((one) => one.x + BOX.width === from.x && one.y + BOX.height / 2 === from.y);
        return box?.name ?? findSources(from.x, from.y);
      });
  for (const box of boxes) assert.deepEqual(findSources(box.x, box.y + BOX.height / 2), box.step?.after ?? []);
});

test('a long chain is polled less often', () => {
  const intervals = [1, 16, 17, 100].map((length) => chainPollIntervalMs({ steps: Array(length).fill(step('a', 0)) }));
  assert.deepEqual(intervals, [5_000, 5_000, 5_100, 30_000]);
});
