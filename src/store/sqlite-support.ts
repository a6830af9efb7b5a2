import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import Database from 'better-sqlite3';
import { ok, type Result, refused } from '../lib/base/result.ts';
import { shellQuote } from '../lib/text/shell-quote.ts';
import { StorageRefused } from './log/log-store.ts';

/** Returns the SQLite version, or an error that explains why SQLite does not run on this machine. */
export function detectSqliteVersion(): Result<string, StorageRefused> {
  try {
    const database = new Database(':memory:');
    const version = database.prepare('SELECT sqlite_version()').pluck().get();
    database.close();
    return ok(String(version));
  } catch (error) {
    return refused(
      diagnoseIncompatibleBinary(error) ??
        new StorageRefused('io', String(error), 'Install the packages again.', error),
    );
  }
}

/**
 * Returns an error that explains why the better-sqlite3 binary is incompatible with this machine, or null if `error`
 * has another cause.
 */
export function diagnoseIncompatibleBinary(error: unknown): StorageRefused | null {
  if (!(error instanceof Error) || !('code' in error)) return null;
  const isMissing = error.code === 'MODULE_NOT_FOUND' && error.message.includes('better_sqlite3.node');
  if (error.code !== 'ERR_DLOPEN_FAILED' && !isMissing) return null;
  const [, binary] = /version `GLIBC_.* \(required by (.+)\)/.exec(error.message) ?? [];
  const cause =
    binary === undefined
      ? `does not run on this machine (${process.platform} ${process.arch}): ${error.message.split('\n')[0]}`
      : `needs glibc ${readRequiredGlibcVersion(binary)}, and this machine has ${installedGlibcVersion()}`;
  const folder = dirname(fileURLToPath(import.meta.resolve('better-sqlite3/package.json')));
  return new StorageRefused(
    'unfit_binary',
    `better-sqlite3 ${cause}`,
    `Use a newer system or the container image, or compile it with g++ 10, make and Python 3: npm run build-release --prefix ${shellQuote(folder)}`,
    error,
  );
}

/**
 * Returns the newest glibc version that the binary requires. The dynamic loader reports only the first missing version.
 */
export function readRequiredGlibcVersion(binary: string): string {
  const minors = readFileSync(binary, 'latin1').matchAll(/\bGLIBC_2\.(\d+)/g);
  return `2.${Math.max(...Array.from(minors, ([, minor]) => Number(minor)))}`;
}

function installedGlibcVersion(): string {
  const { header } = process.report.getReport() as { readonly header: { readonly glibcVersionRuntime?: string } };
  return header.glibcVersionRuntime ?? 'none';
}
