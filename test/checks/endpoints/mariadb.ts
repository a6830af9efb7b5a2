import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { UnpackedPackages } from './debian-packages.ts';
import { createSharedDirectory, startServer } from './server-process.ts';

export interface Database {
  readonly socket: string;
  /** The name of both the database and its user. */
  readonly name: string;
  readonly password: string;
}

const NAME = 'wordpress';
const PASSWORD = 'the-right-password';
const SETUP = `CREATE DATABASE ${NAME};
GRANT ALL ON ${NAME}.* TO ${NAME}@localhost IDENTIFIED BY '${PASSWORD}';
`;

/** Starts MariaDB with one empty database. It listens only on a Unix socket. */
export async function startMariaDb(cleanup: AsyncDisposableStack, packages: UnpackedPackages): Promise<Database> {
  const folder = createSharedDirectory(cleanup, 'mariadb');
  const socket = join(folder, 'socket');
  const setupFile = join(folder, 'setup.sql');
  writeFileSync(setupFile, SETUP);
  const flags = [
    ...['--no-defaults', `--basedir=${join(packages.root, 'usr')}`, `--datadir=${join(folder, 'data')}`],
    ...[`--tmpdir=${folder}`, '--skip-name-resolve', '--innodb-log-file-size=8M'],
  ];
  await promisify(execFile)(packages.find('usr/bin/mariadb-install-db'), [...flags, '--skip-test-db'], {
    env: packages.env,
  });
  await startServer(cleanup, {
    program: packages.find('usr/sbin/mariadbd'),
    args: [
      ...flags,
      `--user=${userInfo().username}`,
      '--skip-networking',
      `--socket=${socket}`,
      `--init-file=${setupFile}`,
    ],
    env: packages.env,
    readyText: 'ready for connections',
  });
  return { socket, name: NAME, password: PASSWORD };
}
