import { type ByteSource, LegacyFormatError } from './byte-source.ts';

/**
 * Decodes Go's gob format (https://pkg.go.dev/encoding/gob), in which type definitions precede the value. The
 * definitions are skipped, because the original xcron writes only two types, and the callers know both.
 */

const TEXT_BYTES_MAX = 64 * 1_024 * 1_024;

/**
 * Reads an unsigned gob integer. A small number is one byte. Otherwise the first byte is the negated count of the bytes
 * that follow.
 */
export function readGobUint(source: ByteSource): number {
  const first = source.byte();
  if (first < 128) return first;
  const bytes = 256 - first;
  // readUIntBE reads at most six bytes, and no length needs more.
  if (bytes > 6) throw new LegacyFormatError('a number is too large');
  return source.take(bytes).readUIntBE(0, bytes);
}

export function readGobBytes(source: ByteSource): Buffer {
  const bytes = readGobUint(source);
  if (bytes > TEXT_BYTES_MAX) throw new LegacyFormatError(`a string is too long (${bytes} bytes)`);
  return source.take(bytes);
}

/** Skips the type definitions, so that the next byte belongs to the value. */
export function skipGobTypes(source: ByteSource): void {
  for (;;) {
    const bytes = readGobUint(source);
    const end = source.at + bytes;
    // The lowest bit is the sign. Type definitions have a negative type id.
    if (readGobUint(source) % 2 === 0) return;
    if (bytes > TEXT_BYTES_MAX || end < source.at) throw new LegacyFormatError('a type definition is invalid');
    source.take(end - source.at);
  }
}
