/**
 * Copies the parts into one flat string, for text that will be encoded as JSON. In V8, `+` and templates return a tree
 * of their parts, and `slice` returns a view. When `JSON.stringify` meets either, it discards its work and starts again
 * on its slow path, which takes twice as long. A single part is not copied.
 */
export const concatFlat = (...parts: readonly string[]): string => parts.join('');
