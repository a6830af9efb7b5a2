import { closeSync, openSync } from 'node:fs';

/** Lets a `using` declaration close the resource at the end of its block. */
export const closing = <T extends { close(): void }>(resource: T): T & Disposable =>
  Object.assign(resource, { [Symbol.dispose]: () => resource.close() });

/** Passes the resource to `setUp`, and closes it if that throws. Otherwise the result of `setUp` owns it. */
export function closeOnError<R extends { close(): void }, T>(resource: R, setUp: (resource: R) => T): T {
  try {
    return setUp(resource);
  } catch (error) {
    resource.close();
    throw error;
  }
}

/** Opens a file for a `using` declaration. */
export function openFile(path: string, flags: string, mode?: number): { readonly fd: number } & Disposable {
  const fd = openSync(path, flags, mode);
  return { fd, [Symbol.dispose]: () => closeSync(fd) };
}
