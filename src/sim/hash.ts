/**
 * 32-bit FNV-1a. 32 bits are enough, because a nightly run compares only a few million histories, far fewer than 2^32.
 */

const FNV_BASIS = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

export function hashText(text: string): number {
  let hash = FNV_BASIS;
  for (let at = 0; at < text.length; at += 1) hash = Math.imul(hash ^ text.charCodeAt(at), FNV_PRIME);
  return hash >>> 0;
}

const HASHED_CHARS_MAX = 400;

/**
 * Hashes entry data. For a long text, only a prefix and the length are hashed, because that is where simulated entries
 * differ.
 */
export const hashEntryText = (text: string): number =>
  text.length <= HASHED_CHARS_MAX ? hashText(text) : mix(hashText(text.slice(0, HASHED_CHARS_MAX)), text.length);

/** Combines two hashes. The order matters: mix(mix(h, a), b) differs from mix(mix(h, b), a). */
export function mix(hash: number, value: number): number {
  let mixed = Math.imul(hash ^ (value | 0), 0x85ebca6b);
  mixed ^= mixed >>> 13;
  mixed = Math.imul(mixed + 0x9e3779b9, 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}
