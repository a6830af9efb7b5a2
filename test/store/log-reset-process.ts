import { writeSync } from 'node:fs';
import { openLog } from './log-directory.ts';

/** A child process that resets the log to start after a snapshot. The test kills it midway. */
const [directory = ''] = process.argv.slice(2);
const { store, close } = openLog(directory, { walPreallocatedBytes: 65536 });
writeSync(1, 'begin\n');
store.resetTo({ index: 8, term: 2, configuration: { members: [] } });
writeSync(1, 'end\n');
close();
