/** Returns the size of a text in UTF-8. Most JSON is ASCII, which needs no copy. */
export const byteLength = (text: string): number =>
  /[^ -~]/.test(text) ? new TextEncoder().encode(text).length : text.length;
