/** Formats an instant as RFC 3339, in UTC, with milliseconds. */
export function formatTimestamp(atMs: number): string;
export function formatTimestamp(atMs: number | null): string | null;
export function formatTimestamp(atMs: number | null): string | null {
  return atMs === null ? null : new Date(atMs).toISOString();
}
