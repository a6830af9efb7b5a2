import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import {
  detectSqliteVersion,
  diagnoseIncompatibleBinary,
  readRequiredGlibcVersion,
} from '../../src/store/sqlite-support.ts';
import { readProjectFile } from '../support/project-files.ts';

const BINARIES = fileURLToPath(new URL('../../node_modules/better-sqlite3/prebuilds', import.meta.url));
const errorWithCode = (code: string, message: string): Error => Object.assign(new Error(message), { code });

describe('better-sqlite3 binary compatibility', () => {
  test('the better-sqlite3 binary runs on this machine', () => {
    const detected = detectSqliteVersion();
    assert.match(detected.ok ? detected.value : detected.error.message, /^3\.\d+\.\d+$/);
  });

  test('a glibc mismatch is reported with both versions and build instructions', () => {
    const binary = `${BINARIES}/linux-x64.node`;
    const loaderMessage = `/lib/x86_64-linux-gnu/libc.so.6: version \`GLIBC_2.33' not found (required by ${binary})`;
    const { message = '', remedy = '' } =
      diagnoseIncompatibleBinary(errorWithCode('ERR_DLOPEN_FAILED', loaderMessage)) ?? {};
    assert.match(message, /^better-sqlite3 needs glibc 2\.34, and this machine has \S+$/);
    assert.match(
      remedy,
      /npm run build-release --prefix (?:\/\S+\/node_modules\/better-sqlite3|'\/.+\/node_modules\/better-sqlite3')$/,
    );
  });

  test('a missing better-sqlite3 binary or shared library is reported as an incompatible binary', () => {
    const missing = diagnoseIncompatibleBinary(
      errorWithCode('MODULE_NOT_FOUND', "Cannot find module '/x/better_sqlite3.node'\nRequire stack"),
    );
    assert.match(
      missing?.message ?? '',
      /^better-sqlite3 does not run on this machine \(.*\): Cannot find module \S+$/,
    );
    assert.match(
      diagnoseIncompatibleBinary(errorWithCode('ERR_DLOPEN_FAILED', 'no libstdc++'))?.message ?? '',
      /: no libstdc\+\+$/,
    );
  });

  test('unrelated errors are not attributed to the better-sqlite3 binary', () => {
    assert.equal(diagnoseIncompatibleBinary(errorWithCode('MODULE_NOT_FOUND', "Cannot find module 'x'")), null);
    assert.equal(diagnoseIncompatibleBinary(errorWithCode('SQLITE_CANTOPEN', 'unable to open database file')), null);
  });

  test('the better-sqlite3 binaries require the glibc version that the docs state', () => {
    const [, documented] = /glibc (2\.\d+) or newer/.exec(readProjectFile('docs/install.md')) ?? [];
    for (const machine of ['linux-x64', 'linux-arm64'])
      assert.equal(readRequiredGlibcVersion(`${BINARIES}/${machine}.node`), documented, machine);
  });
});
