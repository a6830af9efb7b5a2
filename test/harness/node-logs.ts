/** The logs of the nodes that this process is running, for the message of a failed setup step. */
const LOG_TAIL_LINES = 40;
const readers = new Map<string, () => string>();

/** Includes a node in `formatNodeLogs`, until the returned function is called. */
export function trackNodeLog(url: string, readLog: () => string): () => void {
  readers.set(url, readLog);
  return () => void readers.delete(url);
}

export const formatNodeLogs = (): string =>
  [...readers]
    .map(([url, readLog]) => `\nlog of ${url}:\n${readLog().trimEnd().split('\n').slice(-LOG_TAIL_LINES).join('\n')}`)
    .join('\n');
