/** With 16 bits and 6 probes per key, a full filter has 0.09 % false positives: (1 - e^(-6/16))^6. */
export const BLOOM_BYTES_PER_KEY = 2;
const PROBES = 6;

/** A set of strings that may report a string it does not contain, but never misses one that it does. */
export class BloomFilter {
  readonly #bytes: Uint8Array;

  constructor(bytes: number) {
    this.#bytes = new Uint8Array(bytes);
  }

  add(key: string): void {
    this.#probe(key, true);
  }

  mayContain(key: string): boolean {
    return this.#probe(key, false);
  }

  /** Returns whether all bits of the key are set. Double hashing derives the probes from two multiplicative hashes. */
  #probe(key: string, setsBits: boolean): boolean {
    let position = 0x811c9dc5;
    let step = key.length;
    for (let at = 0; at < key.length; at += 1) {
      position = mix(position ^ key.charCodeAt(at), 0x9e3779b1);
      step = mix(step ^ key.charCodeAt(at), 0x85ebca6b);
    }
    const bytes = this.#bytes;
    for (let probe = 0; probe < PROBES; probe += 1) {
      const bit = ((position + probe * step) >>> 0) % (8 * bytes.length);
      const byte = bytes[bit >>> 3] ?? 0;
      const mask = 1 << (bit & 7);
      if (setsBits) bytes[bit >>> 3] = byte | mask;
      else if ((byte & mask) === 0) return false;
    }
    return true;
  }
}

/** A product's low bits depend only on the low bits of its factors, so the high bits are folded into them. */
function mix(value: number, multiplier: number): number {
  const product = Math.imul(value, multiplier);
  return product ^ (product >>> 15);
}
