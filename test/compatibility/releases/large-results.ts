import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { JobRun } from '../../../src/client/client.ts';
import type { Fixture } from './fixtures.ts';
import { writeOnSingleNode } from './single-node.ts';

const RESULT_CHARS = [10, 500, 1_000, 2_100, 8_000];

/** Jobs with large results, in the last release that stores large runs whole. */
export const LARGE_RESULTS: Fixture<{ readonly runCount: number }> = {
  name: 'large-results',
  commit: '33c9af71',
  write: writeOnSingleNode(async ({ url, checkout }) => {
    const { connect, defineJob } = await import(pathToFileURL(join(checkout, 'src/client/client.ts')).href);
    const repeat = defineJob('repeat', { run: ({ data }: JobRun<number>) => 'é'.repeat(data) });
    const app = connect({ url }).app('shop', { repeat });
    const worker = await app.work();
    await Promise.all(RESULT_CHARS.map(async (chars) => (await app.repeat.enqueue(chars)).result())).finally(() =>
      worker.stop(),
    );
    return { runCount: RESULT_CHARS.length };
  }),
};
