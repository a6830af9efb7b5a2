import assert from 'node:assert/strict';
import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe } from 'node:test';
import { rescueStore } from '../../../../src/node/recovery/salvage/rescue-command.ts';
import { createRandom } from '../../../../src/sim/random.ts';
import { verifyBackup } from '../../../../src/store/repair/backup-file.ts';
import { groupPaths, identityPaths } from '../../../../src/store/store-layout.ts';
import { corruptFile, FILE_CORRUPTIONS } from '../../../faults/disk-corruption.ts';
import { removeDirectory, temporaryDirectory } from '../../../store/log-directory.ts';
import { randomizedTest, seedsOfSuite } from '../../../support/randomized.ts';
import { seedsFromEnvironment } from '../../../support/seeds.ts';
import { checkSalvage, type SalvageVerdict } from './salvage-checker.ts';
import {
  buildExpectedState,
  buildMixedTaskLog,
  createSourceStore,
  type ExpectedState,
  STORE_KINDS,
  type StoreKind,
} from './salvage-fixture.ts';

/**
 * Fuzz test: corrupts the files of a data directory or a backup at random offsets, and compares the salvaged data with
 * the original. `RESCUES=500` sets the number of cases, and `RESCUES=37-37` repeats a single one.
 */
const SEEDS = seedsFromEnvironment('RESCUES', seedsOfSuite(8, 100));

const filesOf = (path: string): readonly (readonly [name: string, path: string])[] => {
  const { state, snapshot, log, wal, guard } = groupPaths(path);
  const [identity = ''] = identityPaths(path);
  const files = {
    state,
    'WAL of the state': `${state}-wal`,
    copy: snapshot,
    log,
    'WAL of the log': wal,
    guard,
    identity,
  };
  return Object.entries(files).filter(([, file]) => existsSync(file));
};

const STATE_FILES: readonly string[] = ['state', 'WAL of the state', 'copy'];
const EMPTY_VERDICT: SalvageVerdict = { whole: 0, doubtful: 0, older: 0, missing: 0, unreported: [] };

describe('xcron store rescue with randomly corrupted files', () => {
  let root: string;
  let original: ExpectedState;
  before(async () => {
    root = temporaryDirectory();
    const entries = buildMixedTaskLog();
    original = buildExpectedState(entries);
    for (const kind of STORE_KINDS) await createSourceStore(join(root, kind), kind, entries);
  });
  after(() => removeDirectory(root));

  /** Runs one case. The case number is the random seed, so that a case can be repeated. */
  async function runCase(
    number: number,
  ): Promise<{ readonly kind: StoreKind; readonly description: string; readonly verdict: SalvageVerdict }> {
    const random = createRandom(number, 'damaged-files');
    const kind = STORE_KINDS[number % STORE_KINDS.length] ?? 'young';
    const path = join(root, `case-${number}`);
    cpSync(join(root, kind), path, { recursive: true });
    const files = kind === 'backup' ? ([['backup', path]] as const) : filesOf(path);
    // If the state and its snapshot are intact, no other corruption matters. Half of the cases therefore corrupt both.
    const copies = random.chance(0.5) ? files.filter(([name]) => STATE_FILES.includes(name)) : [];
    const others = Array.from({ length: random.chance(0.5) ? 2 : 1 }, () => random.pick(files));
    const corruptions = [...copies, ...others].map(([name, file]) => ({
      name,
      file,
      how: random.pick(FILE_CORRUPTIONS),
    }));
    const description = corruptions
      .map(({ name, file, how }) => `${name} ${corruptFile(file, how, random)}`)
      .join(', ');
    const file = join(root, `saved-${number}`);
    try {
      const rescue = await rescueStore(path, file, 0, () => undefined);
      if (!rescue.ok) {
        assert.match(rescue.error, /no recoverable task was found/);
        return { kind, description, verdict: { ...EMPTY_VERDICT, missing: original.taskVersions.size } };
      }
      await verifyBackup(file);
      const verdict = checkSalvage(original, rescue.value, file);
      const { doubtful, older, missing } = verdict;
      if (corruptions.length === 1 && corruptions[0]?.how === 'flipped bit')
        assert.ok(
          doubtful + older + missing <= (kind === 'backup' ? 1 : 0),
          'one bit costs more than one task of a backup',
        );
      return { kind, description, verdict };
    } catch (error) {
      return {
        kind,
        description,
        verdict: { ...EMPTY_VERDICT, unreported: [error instanceof Error ? (error.stack ?? '') : String(error)] },
      };
    } finally {
      removeDirectory(path);
      removeDirectory(file);
    }
  }

  randomizedTest('store rescue reports every task that is missing or changed', async (t) => {
    const rows = new Map<string, number[]>();
    const unreported: string[] = [];
    for (const number of SEEDS) {
      const { kind, description, verdict } = await runCase(number);
      if (SEEDS.length === 1) t.diagnostic(JSON.stringify({ kind, description, verdict }, null, 2));
      const row = rows.get(kind) ?? [0, 0, 0, 0, 0];
      rows.set(kind, row);
      const { doubtful, older, missing } = verdict;
      const column = verdict.unreported.length > 0 ? 4 : missing + older > 0 ? 3 : doubtful > 0 ? 2 : 1;
      row[0] = (row[0] ?? 0) + 1;
      row[column] = (row[column] ?? 0) + 1;
      if (verdict.unreported.length > 0)
        unreported.push(
          `RESCUES=${number}-${number}: ${kind}, ${description}: ${verdict.unreported.slice(0, 3).join('; ')}`,
        );
    }
    const header = ['original', 'damaged', 'all whole', 'some in doubt', 'some missing, and said', 'not said'];
    for (const [name, ...cells] of [header, ...[...rows].map(([kind, row]) => [kind, ...row.map(String)])])
      t.diagnostic(
        `${name?.padEnd(10)} ${cells.map((cell, at) => cell.padStart((header[at + 1] ?? '').length)).join('  ')}`,
      );
    assert.deepEqual(unreported, []);
  });
});
