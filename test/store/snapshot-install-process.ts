import { readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import type { SnapshotMetadata } from '../../src/raft/messages.ts';
import { openSnapshotNode } from './snapshot-node.ts';

/** A child process that installs a received snapshot whose header is in `head.json`. The test kills it midway. */
const [directory = ''] = process.argv.slice(2);
const node = await openSnapshotNode(directory);
const head = JSON.parse(readFileSync(join(directory, 'head.json'), 'utf8')) as SnapshotMetadata;
writeSync(1, 'begin\n');
await node.snapshots.install(head);
writeSync(1, 'end\n');
await node.close();
