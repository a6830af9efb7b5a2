import { type FileHandle, open, rm } from 'node:fs/promises';
import { assertRoom, getCopyMarginBytes, measureDisk } from './disk-space.ts';

/** The page size of the state, and the block size of most file systems. */
const PAGE_BYTES = 4_096;
const ZERO_PAGE = Buffer.alloc(PAGE_BYTES);
const COPY_CHUNK_BYTES = 2 ** 20;

/**
 * Extends a file of length `offset` by exactly `data`, and leaves holes for zero pages. Rejects with ENOSPC before the
 * disk is full. The whole chunk must fit, because holes take space on a file system without sparse files.
 */
export async function appendSparse(handle: FileHandle, file: string, data: Uint8Array, offset: number): Promise<void> {
  const fileBytes = offset + data.length;
  const space = await measureDisk(file);
  if (space !== null)
    assertRoom(`the next chunk of ${file}`, data.length + getCopyMarginBytes(fileBytes, space), space);
  const ranges = listNonZeroRanges(data, offset);
  for (const { start, end } of ranges)
    for (let at = start; at < end;) at += (await handle.write(data, at, end - at, offset + at)).bytesWritten;
  // This comes last, so that the length of an interrupted file covers no unwritten data.
  if (ranges.at(-1)?.end !== data.length) await handle.truncate(fileBytes);
}

function listNonZeroRanges(data: Uint8Array, offset: number) {
  const ranges: { start: number; end: number }[] = [];
  for (let page = -(offset % PAGE_BYTES); page < data.length; page += PAGE_BYTES) {
    const start = Math.max(page, 0);
    const end = Math.min(page + PAGE_BYTES, data.length);
    if (ZERO_PAGE.subarray(0, end - start).equals(data.subarray(start, end))) continue;
    const last = ranges.at(-1);
    if (last?.end === start) last.end = end;
    else ranges.push({ start, end });
  }
  return ranges;
}

/** Creates a file that must not exist, and fsyncs it. A failure removes it. */
export async function writeSparseFile(
  file: string,
  chunks: AsyncIterable<Uint8Array>,
  signal?: AbortSignal,
): Promise<void> {
  const handle = await open(file, 'wx', 0o600);
  try {
    let offset = 0;
    for await (const chunk of chunks) {
      signal?.throwIfAborted();
      await appendSparse(handle, file, chunk, offset);
      offset += chunk.length;
    }
    await handle.sync();
  } catch (error) {
    await rm(file, { force: true });
    throw error;
  } finally {
    await handle.close();
  }
}

/** Replaces `to` with a copy. `copyFile` would fill the holes. */
export async function copySparseFile(from: string, to: string): Promise<void> {
  await rm(to, { force: true });
  const source = await open(from, 'r');
  await writeSparseFile(to, source.createReadStream({ highWaterMark: COPY_CHUNK_BYTES })).finally(() => source.close());
}
