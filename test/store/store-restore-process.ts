import { writeSync } from 'node:fs';
import { join } from 'node:path';
import { restoreStore } from '../../src/store/repair/store-restore.ts';
import { testNode } from './log-directory.ts';

/** A child process that restores `backup` into `data`. The test kills it midway. */
const [directory = ''] = process.argv.slice(2);
writeSync(1, 'begin\n');
await restoreStore(join(directory, 'backup'), join(directory, 'data'), testNode);
writeSync(1, 'end\n');
