import { escapeControlCharacters } from '../lib/text/untrusted-text.ts';

const STANDARD_FIELDS: ReadonlySet<string> = new Set(['level', 'time', 'msg', 'node_id']);

export function prettyPrintLogLine(line: string): string {
  const record: Readonly<Record<string, unknown>> = JSON.parse(line);
  const time = String(record.time).slice(11, 23);
  const pairs = Object.entries(record)
    .filter(([name]) => !STANDARD_FIELDS.has(name))
    .map(
      ([name, value]) =>
        `${name}=${escapeControlCharacters(typeof value === 'string' ? value : JSON.stringify(value))}`,
    );
  return [time, String(record.level).padEnd(5), escapeControlCharacters(String(record.msg ?? '')), ...pairs].join(' ');
}

/**
 * The maximum number of distinct keys for messages that are logged once per key. Beyond it, for example during a flood
 * of forged messages, nothing more is logged.
 */
const LOG_ONCE_KEYS_MAX = 1_000;

export function createLogOnce(): (key: string, write: () => void) => void {
  const logged = new Set<string>();
  return (key, write) => {
    if (logged.has(key) || logged.size >= LOG_ONCE_KEYS_MAX) return;
    logged.add(key);
    write();
  };
}
