import { writeSync } from 'node:fs';
import { join } from 'node:path';
import { groupPaths } from '../../src/store/store-layout.ts';
import { openManualFlushProjection } from './projection-directory.ts';

/** A child process that replaces the state with the snapshot `received.db`. The test kills it midway. */
const [directory = ''] = process.argv.slice(2);
const projection = await openManualFlushProjection(directory);
writeSync(1, 'begin\n');
await projection.replaceWith(join(groupPaths(directory).directory, 'received.db'));
writeSync(1, 'end\n');
await projection.close();
