import { writeSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { applyToProjection } from '../contract/projection.ts';
import { bulkEntry } from './projection-bulk.ts';
import { openManualFlushProjection } from './projection-directory.ts';

/**
 * A child process that applies entries, flushes continuously, and prints each durable index. The test kills it midway.
 */

const [directory, lastIndex] = process.argv.slice(2);
if (directory === undefined || lastIndex === undefined) throw new Error('usage: <directory> <last index>');
// Prints each line with one system call, so that strace shows it in order with the others.
const print = (line: string): number => writeSync(1, `${line}\n`);

const projection = await openManualFlushProjection(directory);
projection.onFailure((error) => print(`failed ${error.message}`));
print(`opened ${projection.appliedIndex}`);
print('begin');
let flushing = false;
while (projection.appliedIndex < Number(lastIndex)) {
  await applyToProjection(projection, projection.appliedIndex + 1, bulkEntry(projection.appliedIndex + 1));
  await nextTurn();
  if (flushing) continue;
  flushing = true;
  projection
    .flush()
    .then(
      () => print(`durable ${projection.durableIndex}`),
      () => undefined,
    )
    .finally(() => {
      flushing = false;
    });
}
await projection.flush().then(
  () => print(`durable ${projection.durableIndex}`),
  () => undefined,
);
print('end');
print(`reads ${(await projection.listTasks({ name: 'task 10' }, null, 1_000)).length}`);
await projection.close();
print('done');
