import { createHash, randomUUID } from 'node:crypto';
import { existsSync, rmSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { writeSparseFile } from '../../node/recovery/disk-access.ts';
import { EXIT_CODES, type ExitCode, printError } from '../action.ts';
import { type ApiClient, STATE_COPY_TIMEOUT_MS, type StreamKind } from '../client/api-client.ts';
import { printFailure } from '../client/server-options.ts';
import { STOP_SIGNALS } from '../process-exit.ts';
import { showElapsed, type Terminal } from '../terminal.ts';

const BACKUP_STREAM: StreamKind = {
  contentType: 'application/vnd.sqlite3',
  description: 'backups',
  headersTimeoutMs: STATE_COPY_TIMEOUT_MS,
};

/**
 * `xcron cluster backup --output`. The file gets its name only after it matches the checksum that the node sent.
 * Standard output is written before that check, so the caller must discard it unless the exit code is 0.
 */
export async function downloadBackup(
  client: ApiClient,
  { output, json }: { readonly output: string; readonly json?: true },
  terminal: Terminal,
): Promise<ExitCode> {
  const fail = (code: ExitCode, message: string) => printError(terminal, code, escapeControlCharacters(message));
  const file = output === '-' ? null : resolve(output);
  if (file === null && (json === true || process.stdout.isTTY))
    return fail(EXIT_CODES.usage, '--output - writes a binary file: redirect standard output, and omit --json');
  if (file !== null && existsSync(file))
    return fail(EXIT_CODES.refused, `${file} already exists, and a backup does not overwrite files`);
  if (file !== null && !existsSync(dirname(file)))
    return fail(EXIT_CODES.refused, `the directory ${dirname(file)} does not exist`);

  const abort = new AbortController();
  const opened = client.open('/v1/backup', abort.signal, BACKUP_STREAM);
  const response = await showElapsed(terminal, 'Waiting for the backup', opened);
  if (!response.ok) return printFailure(terminal, response);
  const { body, headers } = response;
  const sha256 = headers['xcron-backup-sha256'];
  let bytes = 0;
  async function* readVerified(): AsyncIterable<Uint8Array> {
    const hash = createHash('sha256');
    for await (const chunk of body) {
      hash.update(chunk);
      bytes += chunk.length;
      yield chunk;
    }
    if (hash.digest('hex') !== sha256) throw new Error('the download does not match its checksum');
  }
  try {
    const saved =
      file === null ? pipeline(readVerified(), process.stdout, { end: false }) : saveAtomically(file, readVerified());
    await showElapsed(terminal, 'Downloading the backup', saved);
  } catch (error) {
    const isLocal = error instanceof Error && 'syscall' in error && error.syscall !== 'read';
    const outcome = file === null ? 'the output is not a valid backup' : `${file} was not written`;
    const reason = error instanceof Error ? error.message : String(error);
    // Aborting destroys the unread body with an error, which needs a listener.
    if ('on' in body && typeof body.on === 'function') body.on('error', () => {});
    abort.abort();
    return fail(isLocal ? EXIT_CODES.storage : EXIT_CODES.unavailable, `${outcome}: ${reason}`);
  }
  if (file === null) return EXIT_CODES.done;
  if (json === true) terminal.out(JSON.stringify({ file, bytes, sha256 }));
  else terminal.out(`${escapeControlCharacters(file)}: a verified backup of ${bytes} bytes.`);
  return EXIT_CODES.done;
}

async function saveAtomically(file: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  const partial = `${file}.${randomUUID().slice(0, 8)}.partial`;
  const onSignal = (signal: NodeJS.Signals): void => {
    rmSync(partial, { force: true });
    process.kill(process.pid, signal);
  };
  for (const signal of STOP_SIGNALS) process.once(signal, onSignal);
  try {
    await writeSparseFile(partial, chunks);
    // A download can take minutes, and `rename` would replace a file that was created meanwhile.
    if (existsSync(file)) throw Object.assign(new Error('it already exists'), { syscall: 'rename' });
    await rename(partial, file);
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, onSignal);
    rmSync(partial, { force: true });
  }
}
