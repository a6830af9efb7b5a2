import { execFile } from 'node:child_process';
import { chownSync, globSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { findProgram } from '../../ops/tools/system-tools.ts';
import { reservePort } from '../harness/ports.ts';
import { createTempDir, spawnServer } from './own-servers.ts';
import { addInBatches, installPackages, type QueueProcess, serveCommands, startQueueProcess } from './queue-process.ts';

/** pg-boss on PostgreSQL with default settings, which flush every commit to disk. Only job creation is measured. */
const PACKAGES = ['pg-boss@12.40.0'];
const CLIENT_FLAG = '--insert';
const QUEUE = 'calls';

if (process.argv[2] === CLIENT_FLAG) await insert(process.argv[3] ?? '', Number(process.argv[4]));

/** The part of pg-boss's API that this file uses. */
interface PgBossModule {
  readonly PgBoss: new (
    options: object,
  ) => {
    on(event: 'error', handle: (error: Error) => void): void;
    start(): Promise<unknown>;
    createQueue(name: string): Promise<void>;
    insert(name: string, jobs: readonly object[]): Promise<unknown>;
  };
}

async function openBoss(folder: string, port: number) {
  const main = createRequire(join(folder, 'package.json')).resolve('pg-boss');
  const { PgBoss } = (await import(pathToFileURL(main).href)) as PgBossModule;
  const boss = new PgBoss({ host: '127.0.0.1', port, user: 'postgres', database: 'postgres' });
  boss.on('error', (error) => console.error(`pg-boss: ${error.message}`));
  await boss.start();
  await boss.createQueue(QUEUE);
  return boss;
}

async function insert(folder: string, port: number): Promise<void> {
  const boss = await openBoss(folder, port);
  serveCommands((command) => {
    if (command.kind === 'single') throw new Error('pg-boss is measured only with bulk inserts');
    const job = {
      data: { url: command.url, body: command.body },
      startAfter: new Date(command.dueAtMs),
      retryLimit: 5,
    };
    return addInBatches(command.count, (size) => boss.insert(QUEUE, Array<object>(size).fill(job)));
  });
}

/** Debian installs each version's programs in a directory that is not on PATH. */
export const findInitdb = (): string | null =>
  findProgram('initdb') ?? globSync('/usr/lib/postgresql/*/bin/initdb').at(-1) ?? null;

/** PostgreSQL refuses to run as root, so use the account that its packages create. */
async function findPostgresAccount(): Promise<{ readonly uid: number; readonly gid: number } | null> {
  if (process.getuid?.() !== 0) return null;
  const idOf = async (flag: string): Promise<number> =>
    Number((await promisify(execFile)('id', [flag, 'postgres'])).stdout);
  return { uid: await idOf('-u'), gid: await idOf('-g') };
}

/** Starts PostgreSQL and a pg-boss producer. */
export async function startPgBoss(cleanup: AsyncDisposableStack, initdb: string): Promise<QueueProcess> {
  const folder = createTempDir(cleanup, 'pg-boss');
  await installPackages(folder, PACKAGES);
  const data = createTempDir(cleanup, 'postgres');
  const account = await findPostgresAccount();
  if (account !== null) chownSync(data, account.uid, account.gid);
  const spawnOptions = { ...account, cwd: data };
  const settings = ['--auth=trust', '--username=postgres', '--encoding=UTF8', '--locale=C'];
  await promisify(execFile)(initdb, ['-D', data, ...settings], spawnOptions);
  const port = await reservePort();
  const where = ['-D', data, '-p', String(port), '-c', 'listen_addresses=127.0.0.1', '-c', 'unix_socket_directories='];
  const server = spawnServer(cleanup, join(dirname(initdb), 'postgres'), where, {
    ...spawnOptions,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  await new Promise<void>((ready, fail) => {
    let output = '';
    server.stderr?.setEncoding('utf8').on('data', (text: string) => {
      output += text;
      if (output.includes('ready to accept connections')) ready();
    });
    server.once('exit', () => fail(new Error(`PostgreSQL ended:\n${output}`)));
  });
  return startQueueProcess(cleanup, import.meta.filename, [CLIENT_FLAG, folder, String(port)]);
}
