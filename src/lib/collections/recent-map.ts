/** Sets an entry as the newest of a map, and evicts the oldest if there are more than `sizeMax`. */
export function setNewest<K, V>(map: Map<K, V>, key: K, value: V, sizeMax: number): void {
  map.delete(key);
  map.set(key, value);
  if (map.size <= sizeMax) return;
  const [oldest] = map.keys();
  if (oldest !== undefined) map.delete(oldest);
}

/** Like `setNewest`, but an existing entry keeps its position. */
export function setBounded<K, V>(map: Map<K, V>, key: K, value: V, sizeMax: number): void {
  if (map.has(key)) map.set(key, value);
  else setNewest(map, key, value, sizeMax);
}
