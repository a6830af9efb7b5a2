import type { Brand } from '../lib/base/brand.ts';

export const NAMESPACE_PATTERN = '^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$';

/**
 * A task key prefixed with its namespace, because keys are unique per namespace. The separator is a line break, which
 * neither part can contain.
 */
export type NamespacedKey = Brand<string, 'NamespacedKey'>;

export const toNamespacedKey = (namespace: string | null | undefined, key: string): NamespacedKey =>
  (namespace == null ? key : `${namespace}\n${key}`) as NamespacedKey;

export const getNamespacedKey = ({
  namespace,
  key,
}: {
  readonly namespace?: string | null;
  readonly key?: string | null;
}): NamespacedKey | null => (key == null ? null : toNamespacedKey(namespace, key));

/** Returns the key as the client wrote it, without the namespace. */
export const stripKeyNamespace = (key: NamespacedKey): string => key.slice(key.indexOf('\n') + 1);
