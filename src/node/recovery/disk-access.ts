/** For the layers that may not import the store. Unlike `offline-commands.ts`, this module does not load SQLite. */

export { measureDisk, toDiskSpace } from '../../store/disk-space.ts';
export { writeSparseFile } from '../../store/sparse-file.ts';
