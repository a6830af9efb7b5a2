import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ResultCache } from '../../../src/node/service/reads/result-cache.ts';

/** Creates a cache whose computations take one step, which the test finishes. The nth computation returns n. */
function setUp() {
  const steps: (() => void)[] = [];
  const compute = async (signal: AbortSignal): Promise<number> => {
    const number = steps.length + 1;
    await new Promise<void>((resolve) => steps.push(resolve));
    signal.throwIfAborted();
    return number;
  };
  return { steps, cache: new ResultCache({ monotonicMs: () => 0 }, compute, () => 1) };
}

for (const [name, signal] of [
  ['with a signal', new AbortController().signal],
  ['without a signal', undefined],
] as const) {
  test(`a shared computation continues for a caller ${name} after the first caller aborts`, async () => {
    const { cache, steps } = setUp();
    const first = new AbortController();
    const reads = [cache.read(first.signal), cache.read(signal)];
    first.abort();
    steps[0]?.();
    assert.deepEqual(await Promise.all(reads), [1, 1]);
  });
}

test('a computation stops when all callers have aborted, and a later caller starts a new one', async () => {
  const { cache, steps } = setUp();
  const callers = [new AbortController(), new AbortController()];
  const aborted = callers.map(({ signal }) => assert.rejects(cache.read(signal), { name: 'AbortError' }));
  for (const caller of callers) caller.abort();
  const later = cache.read();
  steps[0]?.();
  await Promise.all(aborted);
  const joined = cache.read();
  assert.equal(steps.length, 2);
  steps[1]?.();
  assert.deepEqual([await later, await joined], [2, 2]);
});

test('a result stays cached when its caller aborts afterwards', async () => {
  const { cache, steps } = setUp();
  const caller = new AbortController();
  const read = cache.read(caller.signal);
  steps[0]?.();
  await read;
  caller.abort();
  const again = cache.read();
  assert.equal(steps.length, 1);
  assert.equal(await again, 1);
});
