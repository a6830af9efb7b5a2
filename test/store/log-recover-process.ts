import { writeSync } from 'node:fs';
import { openDataDirectory } from '../../src/store/data-directory.ts';
import { openLogStore } from '../../src/store/log/sqlite-log-store.ts';
import { testNode } from './log-directory.ts';

/** A child process that recovers a log with a lost tail, as a cluster member does. The test kills it midway. */
const [path = ''] = process.argv.slice(2);
const directory = openDataDirectory(path, testNode);
writeSync(1, 'begin\n');
const store = openLogStore(directory, { onLostTail: 'recover', walPreallocatedBytes: 65536 });
writeSync(1, 'end\n');
store.close();
directory.close();
