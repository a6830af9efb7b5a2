import { readdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { isNamespaceDirectory, SECRET_NAME_REGEX } from '../../node/delivery/validate-callback.ts';

/** Lists the shared secrets as `NAME`, and those of namespaces as `NAMESPACE/NAME`. */
export function listSecretFiles(directory: string): string[] {
  const list = (path: string): string[] => readdirSync(path).filter((name) => SECRET_NAME_REGEX.test(name));
  return list(directory).flatMap((name) =>
    isNamespaceDirectory(directory, name) ? list(resolve(directory, name)).map((file) => `${name}/${file}`) : name,
  );
}
