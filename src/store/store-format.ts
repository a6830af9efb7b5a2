import type { Configuration } from '../raft/types.ts';
import { StorageRefused } from './log/log-store.ts';

/**
 * The format of a data directory and of a backup. Every version of xcron checks it before it reads anything else. It is
 * raised with every version of entries since 9. Otherwise an older xcron would start on a state with newer content, and
 * would drop what it does not know.
 */
export const STORE_FORMAT = 3;

/**
 * Until all members are new, the format stays as it is, so that each of them can still go back to the version before.
 */
export const formatFor = ({ featureLevel = 1 }: Configuration): number => Math.max(1, featureLevel - 7);

export const NEWER_REMEDY =
  'Run the newer xcron that wrote it. The only way back to this version is a backup that it made, restored for the whole cluster.';

/** Nothing is damaged, but a newer version of xcron has written the data. */
export class NewerData extends StorageRefused {
  constructor(message: string) {
    super('format', message, NEWER_REMEDY);
  }
}

export const newerFormat = (what: string, format: unknown, known: number): NewerData =>
  new NewerData(`${what} has format ${String(format)}; this xcron knows up to ${known}`);
