import { parseTargetKeys } from '../retries/outage.ts';
import { type CallbackOwner, parseWorkerTarget, resolveCallbackUrl } from './receiver.ts';

/** Whether `target` is the origin of a resolved callback URL, its route, or a path prefix of it. */
export function targetMatchesUrl(target: string, url: string): boolean {
  if (!URL.canParse(url)) return false;
  const { path, location } = parseTargetKeys(url);
  return path === target || `${location}/`.startsWith(`${target}/`);
}

/** Whether a task calls the target. The name of a worker in a namespace is `xcron://NAME.NAMESPACE`. */
export const matchesTarget = (target: string, definition: CallbackOwner): boolean =>
  targetMatchesUrl(target, resolveCallbackUrl(definition));

/** Returns the origin or worker to which a target belongs. The target may be a route or a URL prefix. */
export const getTargetOrigin = (target: string): string => target.split('/', 3).join('/');

/** Returns the namespace of `xcron://NAME.NAMESPACE`, or null for any other target. */
export const getWorkerNamespace = (target: string): string | null => parseWorkerTarget(target)?.namespace ?? null;

/** Formats a worker as `NAMESPACE/NAME`, like a task. An origin keeps its scheme unless it is HTTPS. */
export function formatTarget(target: string): string {
  const parsed = parseWorkerTarget(target);
  if (parsed === null) return target.replace(/^https:\/\//, '');
  const { name, namespace, path } = parsed;
  return namespace === null ? `${name}${path}` : `${namespace}/${name}${path}`;
}
