/**
 * Emulates Windows in a process: fsync fails on directories and on files opened read-only, and `execve` is unavailable.
 * Load this module with --import.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import Database from 'better-sqlite3';

const ACCESS_MODE = 3;

// The SQLite binary is selected by platform, so it must be loaded before the platform is changed.
new Database(':memory:').close();
Object.defineProperty(process, 'platform', { value: 'win32' });
for (const name of ['fsyncSync', 'fdatasyncSync'] as const) {
  const flush = fs[name];
  fs[name] = (file) => {
    const [, flags = ''] = /^flags:\s+(\d+)$/m.exec(fs.readFileSync(`/proc/self/fdinfo/${file}`, 'utf8')) ?? [];
    if ((Number.parseInt(flags, 8) & ACCESS_MODE) === fs.constants.O_RDONLY)
      throw Object.assign(new Error('EPERM: operation not permitted, fsync'), { code: 'EPERM' });
    flush(file);
  };
}
process.execve = () => {
  throw new Error('process.execve is not available on this platform');
};
syncBuiltinESMExports();
