import { fstatSync, readSync } from 'node:fs';

/** The parts of a database file that have content. */
export interface UsedPages {
  readonly bytes: number;
  /** Lists the used byte ranges between two page boundaries. */
  listRanges(start: number, end: number): readonly { readonly start: number; readonly end: number }[];
}

const FIRST_TRUNK_OFFSET = 32;
const TRUNK_HEADER_BYTES = 8;

/**
 * Finds all pages but the leaves of the freelist, which SQLite never reads. A trunk page has the number of the next
 * trunk, a count, and that many numbers of leaves (https://www.sqlite.org/fileformat2.html#the_freelist). A corrupt
 * freelist gives a wrong result, so a copy that relies on it must be verified. The WAL must be empty.
 */
export function findUsedPages(file: number, pageBytes: number): UsedPages {
  const { size } = fstatSync(file);
  // Indexed by page number, which counts from 1.
  const isFree = new Uint8Array(Math.floor(size / pageBytes) + 1);
  const page = Buffer.alloc(pageBytes);
  const trunks = new Set<number>();
  let bytes = size;
  readSync(file, page, 0, pageBytes, 0);
  for (
    let trunk = page.readUInt32BE(FIRST_TRUNK_OFFSET);
    trunk > 1 && !trunks.has(trunk);
    trunk = page.readUInt32BE(0)
  ) {
    trunks.add(trunk);
    if (readSync(file, page, 0, pageBytes, (trunk - 1) * pageBytes) < pageBytes) break;
    const end = Math.min(pageBytes, TRUNK_HEADER_BYTES + 4 * page.readUInt32BE(4));
    for (let at = TRUNK_HEADER_BYTES; at < end; at += 4) {
      const leaf = page.readUInt32BE(at);
      if (leaf < 2 || isFree[leaf] !== 0) continue;
      isFree[leaf] = 1;
      bytes -= pageBytes;
    }
  }
  return {
    bytes,
    listRanges(start, end) {
      const ranges: { start: number; end: number }[] = [];
      for (let at = start; at < end; at += pageBytes) {
        if (isFree[at / pageBytes + 1] === 1) continue;
        const last = ranges.at(-1);
        const pageEnd = Math.min(at + pageBytes, end);
        if (last?.end === at) last.end = pageEnd;
        else ranges.push({ start: at, end: pageEnd });
      }
      return ranges;
    },
  };
}
