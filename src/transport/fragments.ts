import { setNewest } from '../lib/collections/recent-map.ts';
import { FRAME_BYTES_MAX, PARTIAL_FRAMES_MAX } from './limits.ts';

/**
 * Frame fragmentation. A NATS server accepts messages up to its `max_payload`, 1 MiB by default. A larger frame is sent
 * as consecutive fragments on the same subject. Each fragment starts with a magic number, the frame's id, its total
 * length and the fragment's offset. The frame is validated after reassembly. Nodes of the first version do not know the
 * magic number and drop the fragments.
 */
const MAGIC = Buffer.from('xcr+');
const HEADER_BYTES = MAGIC.length + 3 * 4;

export function fragmentFrame(frame: Uint8Array, number: number, fragmentBytesMax: number): readonly Uint8Array[] {
  const payloadBytes = fragmentBytesMax - HEADER_BYTES;
  const fragments: Uint8Array[] = [];
  for (let at = 0; at < frame.length; at += payloadBytes) {
    const header = Buffer.alloc(HEADER_BYTES);
    MAGIC.copy(header);
    header.writeUInt32BE(number >>> 0, 4);
    header.writeUInt32BE(frame.length, 8);
    header.writeUInt32BE(at, 12);
    fragments.push(Buffer.concat([header, frame.subarray(at, at + payloadBytes)]));
  }
  return fragments;
}

/** Whether `fragmentBytesMax` is usable. With a smaller limit, a frame would need thousands of fragments. */
export const canFragment = (fragmentBytesMax: number): boolean => fragmentBytesMax >= 16 * HEADER_BYTES;

interface PartialFrame {
  readonly number: number;
  readonly totalBytes: number;
  readonly fragments: Uint8Array[];
  bytes: number;
}

/**
 * Reassembles fragmented frames, one at a time per subject. If a fragment is lost, the whole frame is lost (invariant
 * I2).
 */
export class FrameReassembler {
  /** Incomplete frames by subject, oldest first. */
  readonly #partial = new Map<string, PartialFrame>();

  /** Returns the complete frame, or null while fragments are missing. Unfragmented data is returned unchanged. */
  reassemble(subject: string, data: Uint8Array): Uint8Array | null {
    if (data.length < HEADER_BYTES || MAGIC.compare(data, 0, MAGIC.length) !== 0) return data;
    const header = Buffer.from(data.buffer, data.byteOffset, HEADER_BYTES);
    const number = header.readUInt32BE(4);
    const totalBytes = header.readUInt32BE(8);
    const at = header.readUInt32BE(12);
    if (at === 0) this.#startFrame(subject, { number, totalBytes, fragments: [], bytes: 0 });
    const partial = this.#partial.get(subject);
    if (partial === undefined) return null;
    const fragment = data.subarray(HEADER_BYTES);
    partial.fragments.push(fragment);
    partial.bytes += fragment.length;
    const fits =
      partial.number === number && partial.totalBytes === totalBytes && partial.bytes === at + fragment.length;
    if (fits && fragment.length > 0 && partial.bytes < totalBytes) return null;
    this.#partial.delete(subject);
    return fits && partial.bytes === totalBytes ? Buffer.concat(partial.fragments) : null;
  }

  #startFrame(subject: string, partial: PartialFrame): void {
    this.#partial.delete(subject);
    if (partial.totalBytes > FRAME_BYTES_MAX) return;
    setNewest(this.#partial, subject, partial, PARTIAL_FRAMES_MAX);
  }
}
