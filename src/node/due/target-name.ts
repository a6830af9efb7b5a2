import { calledUrl, isReceiver } from '../../tasks/receiver.ts';
import type { TaskDefinition } from '../../tasks/task.ts';
import { ORIGINS_REMEMBERED_MAX } from '../limits.ts';

/** Remembers the origin by the text before the path. Many tasks call few targets, and parsing a URL takes 2 µs. */
const origins = new Map<string, string>();
/** The last target. Tasks that fall due together often call the same one. */
let latest: { readonly start: string; readonly origin: string } | null = null;

/** The prefix of limits. No origin looks like this. */
const LIMITED = 'limit ';

/** Returns scheme, host and port. Tasks that share a limit count as one target, whatever they call. */
export function targetOf(definition: Pick<TaskDefinition, 'namespace' | 'callback' | 'limit'>): string {
  if (definition.limit !== undefined) return `${LIMITED}${definition.limit}`;
  const url = calledUrl(definition);
  if (latest !== null && url.startsWith(latest.start)) return latest.origin;
  // An unusual spelling like `http:///host` is parsed as a whole, as it is when the request is sent.
  const [written = url] = /^[^/]*\/\/[^/?#\\]+/.exec(url) ?? [];
  let origin = origins.get(written);
  if (origin === undefined) {
    // Only the schemes of browsers have an origin.
    origin = isReceiver(written) ? written : new URL(written).origin;
    if (origins.size === ORIGINS_REMEMBERED_MAX) origins.clear();
    origins.set(written, origin);
  }
  latest = { start: `${written}/`, origin };
  return origin;
}

/** The program without an address that a task calls if the task counts for a limit. Its places are looked at as well. */
export function programOf({ limit, namespace, callback }: TaskDefinition): string | null {
  if (limit === undefined || !isReceiver(callback.url)) return null;
  return targetOf(namespace === undefined ? { callback } : { namespace, callback });
}

/** The paths of a target that wait in a line of their own count as another one: see `PathSpeeds`. */
export const ofLine = (target: string, line: string | undefined): string =>
  line === undefined ? target : `${target} (${line})`;
export const withoutLine = (target: string): string => target.split(' ', 1)[0] ?? '';
export const hasOwnLine = (target: string): boolean => target.endsWith(')');

export const isLimit = (target: string): boolean => target.startsWith(LIMITED);

export const nameOfLimit = (target: string): string => target.slice(LIMITED.length);
