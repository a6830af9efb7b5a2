/**
 * Returns a version 7 UUID (RFC 9562 §5.7), which starts with the time. A node stores request ids in a B-tree, so
 * ordered ids share its pages, whereas each random id would cost the write of a page.
 */
export function createRequestId(): string {
  const time = Date.now().toString(16).padStart(12, '0');
  return `${time.slice(0, 8)}-${time.slice(8)}-7${crypto.randomUUID().slice(15)}`;
}
