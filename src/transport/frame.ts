import { createHmac, timingSafeEqual } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { FRAME_HEADER_BYTES_MAX } from './limits.ts';

/**
 * The wire format of a frame: a magic number with the format version, a signature, the header length, the JSON header,
 * and then raw bytes that the header describes. Entry data is text of up to several hundred KiB. It stays outside the
 * JSON, where it would have to be escaped and unescaped for each peer.
 */
const MAGIC = Buffer.from('xcr1');
const SIGNATURE_BYTES = 32;
const SIGNED_OFFSET = MAGIC.length + SIGNATURE_BYTES;
const HEADER_OFFSET = SIGNED_OFFSET + 4;

export interface DecodedFrame {
  readonly head: unknown;
  readonly bytes: Buffer;
}

type UnpackResult =
  { readonly ok: true; readonly parts: DecodedFrame } | { readonly ok: false; readonly cause: 'garbled' | 'forged' };

export function packFrame(
  subject: string,
  headerJson: string,
  blobs: readonly Uint8Array[],
  signer: FrameSigner,
): Buffer {
  const headerBytes = Buffer.byteLength(headerJson);
  let blobBytes = 0;
  for (const blob of blobs) blobBytes += blob.length;
  const frame = Buffer.allocUnsafe(HEADER_OFFSET + headerBytes + blobBytes);
  MAGIC.copy(frame);
  frame.writeUInt32BE(headerBytes, SIGNED_OFFSET);
  frame.write(headerJson, HEADER_OFFSET);
  let at = HEADER_OFFSET + headerBytes;
  for (const blob of blobs) {
    frame.set(blob, at);
    at += blob.length;
  }
  frame.set(signer.sign(subject, frame.subarray(SIGNED_OFFSET)), MAGIC.length);
  return frame;
}

/** Decodes a frame. The signature is verified before any signed content is read. */
export function unpackFrame(subject: string, data: Uint8Array, signer: FrameSigner): UnpackResult {
  const frame = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  if (frame.length < HEADER_OFFSET || MAGIC.compare(frame, 0, MAGIC.length) !== 0)
    return { ok: false, cause: 'garbled' };
  const signature = frame.subarray(MAGIC.length, SIGNED_OFFSET);
  if (!timingSafeEqual(signer.sign(subject, frame.subarray(SIGNED_OFFSET)), signature))
    return { ok: false, cause: signer.failureCause };
  const headerBytes = frame.readUInt32BE(SIGNED_OFFSET);
  const bytesAt = HEADER_OFFSET + headerBytes;
  if (headerBytes > FRAME_HEADER_BYTES_MAX || bytesAt > frame.length) return { ok: false, cause: 'garbled' };
  try {
    const head: unknown = JSON.parse(frame.toString('utf8', HEADER_OFFSET, bytesAt));
    return { ok: true, parts: { head, bytes: frame.subarray(bytesAt) } };
  } catch {
    return { ok: false, cause: 'garbled' };
  }
}

/**
 * Signs frames with HMAC-SHA256 (RFC 2104) over the subject and the content. Any holder of the secret can act as a
 * member of the cluster.
 */
export interface FrameSigner {
  sign(subject: string, content: Uint8Array): Uint8Array;
  /** The drop cause for a wrong signature: `garbled` without a secret, `forged` with one. */
  readonly failureCause: 'garbled' | 'forged';
}

/**
 * Used when no secret is configured, so that only the NATS servers control who may send. Frames still carry a checksum,
 * because TCP does not detect all corruption, and an entry that differs on one node would never be detected.
 */
const checksumSigner: FrameSigner = {
  sign(subject, content) {
    const signature = Buffer.alloc(SIGNATURE_BYTES);
    signature.writeUInt32BE(crc32(content, crc32(subject)));
    return signature;
  },
  failureCause: 'garbled',
};

/** The cluster secret, or a function that returns its current value. */
export type ClusterSecret = string | (() => string);

export function createFrameSigner(secret: ClusterSecret | null): FrameSigner {
  if (secret === null) return checksumSigner;
  const getSecret = typeof secret === 'string' ? (): string => secret : secret;
  return {
    // A subject contains no newline, so no other combination of subject and frame produces the same bytes.
    sign: (subject, content) => createHmac('sha256', getSecret()).update(`${subject}\n`).update(content).digest(),
    failureCause: 'forged',
  };
}
