import { statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { createBackupBucket } from '../../node/recovery/backup-bucket.ts';
import { type BackupDestination, parseBackupNames, type StoredBackup } from '../../node/recovery/backup-destination.ts';
import { createBackupDirectory } from '../../node/recovery/backup-directory.ts';
import { parseBackupLocation } from '../../node/recovery/backup-location.ts';
import { writeSparseFile } from '../../node/recovery/disk-access.ts';
import { BACKUP_CLOCK_SKEW_MS_MAX } from '../../node/recovery/limits.ts';
import { withTempDir } from '../../node/recovery/offline-commands.ts';
import type { SettingValues } from '../../server/config/settings.ts';
import { type CommandContext, EXIT_CODES, type ExitCode, printError } from '../action.ts';
import type { Terminal } from '../terminal.ts';

type BucketSettings = Partial<Pick<SettingValues, 'backupS3Endpoint' | 'backupS3Region' | 'backupS3Addressing'>>;

const NEVER_ABORTED = new AbortController().signal;
const OTHER_CLUSTERS_SHOWN_MAX = 3;

/**
 * Calls `restore` with a local file for the argument of `store restore`. The argument names a file or an object, or a
 * directory or a prefix, whose newest scheduled backup is used. A download from a bucket needs space in `TMPDIR`.
 */
export async function withRestoreSource(
  source: string,
  settings: BucketSettings,
  { terminal, environment }: CommandContext,
  restore: (file: string, candidates?: readonly StoredBackup[]) => Promise<ExitCode>,
): Promise<ExitCode> {
  const fail = (code: ExitCode, message: string): ExitCode =>
    printError(terminal, code, `nothing was changed: ${escapeControlCharacters(message)}`);
  const location = parseBackupLocation(source);
  if (location === null)
    return fail(EXIT_CODES.usage, 'the backup must be a path, or a URL such as s3://backups/xcron');
  if (location.kind === 'path') {
    if (statSync(source, { throwIfNoEntry: false })?.isDirectory() !== true) return restore(source);
    const ranked = await rankBackups(createBackupDirectory(source), terminal);
    if (!ranked.ok) return fail(EXIT_CODES.refused, ranked.error);
    const [newest] = ranked.value;
    if (newest === undefined) terminal.err(`xcron: ${escapeControlCharacters(source)} contains no scheduled backup`);
    return restore(newest === undefined ? source : join(source, newest.name), ranked.value);
  }
  const segments = location.key.split('/');
  const object = location.key.toLowerCase().endsWith('.backup') ? segments.pop() : undefined;
  const bucket = createBackupBucket({
    bucket: location.bucket,
    prefix: segments.join('/'),
    endpoint: settings.backupS3Endpoint ?? null,
    region: settings.backupS3Region ?? null,
    addressing: settings.backupS3Addressing ?? null,
    environment,
  });
  return withTempDir(join(tmpdir(), 'xcron-restore-'), async (downloadDir) => {
    let file: string;
    let ranked: Result<readonly StoredBackup[], string>;
    try {
      ranked = object === undefined ? await rankBackups(bucket, terminal) : ok([]);
      if (!ranked.ok) return fail(EXIT_CODES.refused, ranked.error);
      const name = object ?? ranked.value[0]?.name;
      if (name === undefined) return fail(EXIT_CODES.refused, `${source} contains no scheduled backup`);
      file = join(downloadDir, name);
      await writeSparseFile(file, bucket.read(name, NEVER_ABORTED));
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      return fail(EXIT_CODES.refused, `${source} could not be downloaded: ${reason}`);
    }
    return restore(file, ranked.value);
  });
}

const firstOfEach = (backups: readonly StoredBackup[], keyOf: (backup: StoredBackup) => string) =>
  [...Map.groupBy(backups, keyOf).values()].flatMap((group) => group.slice(0, 1));

/**
 * Returns the newest backup of each cluster that has stored one since the first backup of the newest one's cluster. A
 * replacement starts after the last backup of its predecessor, so several results mean clusters that ran side by side.
 */
function findConcurrentClusters(newestFirst: readonly StoredBackup[]): readonly StoredBackup[] {
  const oldestOwn = newestFirst.findLastIndex(({ clusterId }) => clusterId === newestFirst[0]?.clusterId);
  return firstOfEach(newestFirst.slice(0, oldestOwn + 1), (one) => one.clusterId);
}

/**
 * Returns the backups, newest first, and prints the alternatives to the first. It refuses to choose between lineages,
 * between clusters that ran at the same time, or by a time in the future.
 */
async function rankBackups(
  destination: BackupDestination,
  terminal: Terminal,
): Promise<Result<readonly StoredBackup[], string>> {
  const all = parseBackupNames(await destination.list(NEVER_ABORTED));
  const [newest, ...older] = all;
  if (newest === undefined) return ok(all);
  const format = (label: string, name: string): string =>
    `${label}: ${escapeControlCharacters(destination.locate(name))}`;
  const lineages = firstOfEach(all, (one) => one.lineage);
  if (lineages.length > 1) {
    for (const { lineage, name } of lineages)
      terminal.err(
        format(`The newest of lineage ${lineage} (${await destination.size(name, NEVER_ABORTED)} bytes)`, name),
      );
    return refused('these backups come from unrelated clusters. Pass the full URL or path of the backup to restore');
  }
  const firstPast = all.findIndex(({ madeAtMs }) => madeAtMs <= Date.now() + BACKUP_CLOCK_SKEW_MS_MAX);
  if (firstPast !== 0) {
    terminal.err(format('Dated in the future', newest.name));
    if (all[firstPast]) terminal.err(format('The newest from the past', all[firstPast].name));
    return refused('a clock is or was wrong. Pass the full URL or path of the backup to restore');
  }
  const concurrent = findConcurrentClusters(all);
  if (concurrent.length > 1) {
    for (const { clusterId, name } of concurrent) terminal.err(format(`The newest of cluster ${clusterId}`, name));
    return refused(
      'these clusters stored backups during the same period, so one may be the test of a restore. ' +
        'Pass the full URL or path of the backup to restore',
    );
  }
  terminal.out(format('Restoring the newest backup', newest.name));
  for (const { clusterId, name } of firstOfEach(older, (one) => one.clusterId).slice(0, OTHER_CLUSTERS_SHOWN_MAX))
    terminal.out(format(clusterId === newest.clusterId ? 'The one before it' : 'The newest of another cluster', name));
  return ok(all);
}
