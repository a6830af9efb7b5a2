import { NOTIFICATION_TAG } from '../notifications/notification-tag.ts';
import { MAIL_SCHEME, MAIL_TARGET } from './mail-url.ts';

/**
 * Receivers: a worker connects to a node under a receiver name, and receives its callbacks over that connection, so it
 * needs no inbound address. The callback URL is `xcron://NAME/path`. Names are scoped to a namespace.
 */
const SCHEME = 'xcron://';
const NAME = /^xcron:\/\/([a-z0-9-]+)/;

/** The outage reason when no receiver is connected. */
export const NOT_CONNECTED_REASON = 'not_connected';

export const isReceiverUrl = (url: string): boolean => url.startsWith(SCHEME);

/** Returns the internal name of a receiver, which has the namespace as a suffix. Receiver names contain no dots. */
export const qualifyReceiverName = (namespace: string | undefined, name: string): string =>
  namespace === undefined ? name : `${name}.${namespace}`;

/** The inverse of `qualifyReceiverName`. */
export function splitReceiverName(receiver: string): { readonly app: string; readonly namespace: string | null } {
  const [app = ''] = receiver.split('.', 1);
  return { app, namespace: app === receiver ? null : receiver.slice(app.length + 1) };
}

/** Returns the URL of a receiver, given its internal name. */
export const formatReceiverUrl = (receiver: string): string => `${SCHEME}${receiver}`;

/** Returns the internal name of the receiver in this URL, or null if it is not a receiver URL. */
export function parseReceiverName(url: string): string | null {
  if (!url.startsWith(SCHEME)) return null;
  let end = SCHEME.length;
  while (end < url.length && url[end] !== '/' && url[end] !== '?' && url[end] !== '#') end += 1;
  return url.slice(SCHEME.length, end);
}

/**
 * Parses a target's name or a URL, and returns null unless it addresses workers. `app` is `name` qualified with the
 * namespace, and `path` is the rest of the text. Code that has a task uses `destinationOf` instead.
 */
export function parseWorkerTarget(target: string | null | undefined) {
  const app = parseReceiverName(target ?? '');
  if (target == null || app === null) return null;
  const { app: name, namespace } = splitReceiverName(app);
  return { app, name, namespace, path: target.slice(SCHEME.length + app.length) };
}

/** A task's definition, or a task from the API, where a missing namespace is null. */
export interface CallbackOwner {
  readonly namespace?: string | null | undefined;
  readonly tags?: readonly string[] | undefined;
  readonly urlSetting?: string | undefined;
  readonly callback: { readonly url: string };
}

/**
 * Returns the URL by which a task is routed, named and filtered. A receiver URL is qualified with the task's namespace.
 * The whole path of a notification is `*`, because a plain word can be its credential, like a topic of ntfy. Each
 * alert URL of the node has its own route, so that a success at one does not end the outage of another.
 */
export function resolveCallbackUrl({ namespace, tags, urlSetting, callback: { url } }: CallbackOwner): string {
  if (url.startsWith(MAIL_SCHEME)) return `${MAIL_TARGET}/`;
  if (urlSetting !== undefined && !isReceiverUrl(url)) return `${URL.parse(url)?.origin}/*/on-${urlSetting}-url`;
  if (tags?.includes(NOTIFICATION_TAG) && !isReceiverUrl(url)) return `${URL.parse(url)?.origin}/*`;
  return namespace == null || !isReceiverUrl(url)
    ? url
    : url.replace(NAME, (_, name: string) => formatReceiverUrl(qualifyReceiverName(namespace, name)));
}
