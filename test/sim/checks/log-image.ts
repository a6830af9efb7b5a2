import type { Configuration, Entry, IndexedConfiguration, LogIndex } from '../../../src/raft/types.ts';
import { hashEntryText, mix } from '../../../src/sim/hash.ts';

/**
 * A member's log, reconstructed from its writes. `chains[i]` hashes entry i and all entries before it, so two logs can
 * be compared at an index in constant time.
 */
export interface LogImage {
  chains: number[];
  terms: number[];
  /** Oldest first. */
  configurations: IndexedConfiguration[];
}

export const emptyLogImage = (): LogImage => ({ chains: [0], terms: [0], configurations: [] });

export const copyLogImage = (image: LogImage): LogImage => ({
  chains: image.chains.slice(),
  terms: image.terms.slice(),
  configurations: image.configurations.slice(),
});

export const lastIndexOf = (image: LogImage): LogIndex => image.chains.length - 1;

export const configurationOf = (image: LogImage): Configuration =>
  image.configurations.at(-1)?.configuration ?? { members: [] };

/** Writes an entry and truncates everything after it. Returns the entry's hash chain value. */
export function putEntry(image: LogImage, entry: Entry): number {
  if (entry.index <= lastIndexOf(image)) truncateAfter(image, entry.index - 1);
  const before = image.chains[entry.index - 1] ?? 0;
  const chain = mix(mix(before, entry.term), hashEntryText(entry.data));
  image.chains[entry.index] = chain;
  image.terms[entry.index] = entry.term;
  if (entry.kind === 'configuration') {
    image.configurations.push({ index: entry.index, configuration: JSON.parse(entry.data) as Configuration });
  }
  return chain;
}

export function truncateAfter(image: LogImage, lastIndex: LogIndex): void {
  if (lastIndex >= lastIndexOf(image)) return;
  image.chains.length = lastIndex + 1;
  image.terms.length = lastIndex + 1;
  while ((image.configurations.at(-1)?.index ?? 0) > lastIndex) image.configurations.pop();
}
