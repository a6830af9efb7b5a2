import { writeSync } from 'node:fs';
import { forceNewCluster } from '../../src/store/repair/force-new-cluster.ts';

/** A child process that runs force-new-cluster on a directory. The test kills it midway. */
const [directory = ''] = process.argv.slice(2);
writeSync(1, 'begin\n');
forceNewCluster(directory, true);
writeSync(1, 'end\n');
