/**
 * Returns the value of `H`, which is stable for one task and evenly distributed across tasks. It is an FNV-1a hash of
 * the seed and the field name, followed by the MurmurHash3 finaliser, because with FNV alone the low bits of similar
 * ids are too similar.
 */
export function hashToIndex(seed: string, fieldName: string, count: number): number {
  const text = `${fieldName}\n${seed}`;
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at += 1) {
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return ((hash ^ (hash >>> 16)) >>> 0) % count;
}
