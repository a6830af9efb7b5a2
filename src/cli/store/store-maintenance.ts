import { existsSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { shellQuote } from '../../lib/text/shell-quote.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import {
  checkStore,
  defragmentState,
  describeLogCorruption,
  type FeasibleTruncationPlan,
  rebuildState,
  type StoreCorruption,
  type StoreReport,
  type TruncationPlan,
  truncateStore,
  type VerifyReport,
  verifyBackup,
  verifyState,
} from '../../node/recovery/offline-commands.ts';
import { SETTINGS } from '../../server/config/settings.ts';
import { addDataDirFlag, diagnoseStorageError, formatRescueAdvice } from '../../server/storage-failure.ts';
import { type CommandContext, EXIT_CODES, type ExitCode, printError } from '../action.ts';
import { printStorageDiagnosis } from '../serve/print-problems.ts';
import type { Terminal } from '../terminal.ts';
import { readStoreSettings, type StoreFlags } from './store-settings.ts';

const STARTABLE_REPORT_KINDS: readonly StoreReport['kind'][] = ['whole', 'absent', 'unfinished-install'];

/**
 * `xcron store check`. The exit code is 0 if the log is intact or does not exist yet, 2 if the directory does not
 * exist, and 74 if a node would refuse to start.
 */
export async function runStoreCheck(dataDir: string, terminal: Terminal, flags: StoreFlags<'json'>): Promise<ExitCode> {
  if (!existsSync(dataDir)) {
    // This is an error, so that a script with a mistyped path does not conclude that the store is healthy.
    const problem = `directory ${escapeControlCharacters(resolve(dataDir))} does not exist`;
    return printError(terminal, EXIT_CODES.usage, `${problem}: give the data directory of the node with --data-dir`);
  }
  if (statSync(dataDir).isFile()) return checkBackup(dataDir, flags.json === true, terminal);
  const report = checkStore(dataDir);
  if (flags.json) terminal.out(JSON.stringify(toStoreReportJson(report)));
  else for (const line of formatStoreReport(report, dataDir)) terminal.out(addDataDirFlag(line, dataDir));
  return STARTABLE_REPORT_KINDS.includes(report.kind) ? EXIT_CODES.done : EXIT_CODES.storage;
}

/** Verifies a backup file, which `xcron store check` accepts in place of a data directory. */
function checkBackup(file: string, isJson: boolean, terminal: Terminal): Promise<ExitCode> {
  return handleStorageErrors(terminal, undefined, async () => {
    const record = await verifyBackup(file);
    const madeAt = new Date(record.madeAtMs).toISOString();
    if (isJson) terminal.out(JSON.stringify({ kind: 'backup', ...record }));
    else {
      terminal.out(`${escapeControlCharacters(resolve(file))}: intact. Every row was read and verified.`);
      terminal.out(`It is a backup of cluster ${record.clusterId} at entry ${record.index}, created ${madeAt}.`);
    }
    return EXIT_CODES.done;
  });
}

export function runTruncate(dataDir: string, terminal: Terminal, flags: StoreFlags<'acceptLoss'>): ExitCode {
  const result = truncateStore(dataDir, { acceptLoss: flags.acceptLoss === true, nowMs: Date.now() });
  if (!result.ok) {
    const { error } = result;
    if (error.code !== 'nothing_to_lose' && error.report !== undefined) {
      for (const line of formatStoreReport(error.report, dataDir)) terminal.out(addDataDirFlag(line, dataDir));
    }
    printNothingChanged(terminal, error.message);
    if (error.code === 'impossible' && error.report === undefined)
      terminal.err(escapeControlCharacters(formatRescueAdvice(dataDir)));
    return error.code === 'impossible' ? EXIT_CODES.storage : EXIT_CODES.refused;
  }
  if (result.value.kind === 'resumed') {
    terminal.out('An earlier truncation was interrupted; it is complete now.');
    return EXIT_CODES.done;
  }
  const { plan, lastIndex, entriesLostAtLeast, damagedCopy } = result.value;
  terminal.out(`The log now ends at entry ${lastIndex}; at least ${entriesLostAtLeast} entries are lost.`);
  terminal.out(formatTruncationPlan(plan, 'done'));
  if (plan.kind === 'rest-on-projection') {
    terminal.out(
      'state.db is now the only copy of the tasks until the node has started and written another: keep a backup of the directory.',
    );
  }
  terminal.out(`The original files are kept in ${escapeControlCharacters(damagedCopy)}`);
  return EXIT_CODES.done;
}

export async function runRebuild(dataDir: string, terminal: Terminal): Promise<ExitCode> {
  const { from, appliedIndex } = await rebuildState(dataDir);
  const source = from === 'log' ? 'from the first entry of the log' : `from the snapshot at entry ${appliedIndex}`;
  terminal.out(`The next start rebuilds the state ${source}.`);
  return EXIT_CODES.done;
}

export async function runDefrag(dataDir: string, terminal: Terminal, flags: StoreFlags<'diskFull'>): Promise<ExitCode> {
  const result = await defragmentState(dataDir, flags.diskFull === true);
  if (!result.ok) return printNothingChanged(terminal, result.error);
  if (flags.diskFull)
    terminal.out(
      'Verified state.db, and deleted the snapshot and the applied log entries. It is the only copy on this disk until the next snapshot.',
    );
  if (result.value === null) {
    terminal.out(
      'There is no room to shrink state.db yet. Start the node, delete history with "xcron cluster set-retention --size auto", and repeat this.',
    );
    return EXIT_CODES.done;
  }
  const { bytesBefore, bytesAfter, isConversionPending } = result.value;
  const [before, after] = [bytesBefore, bytesAfter].map((bytes) => `${(bytes / 1e6).toFixed(1)} MB`);
  terminal.out(`state.db had ${before}, and now has ${after}. The next start replaces snapshot.db.`);
  if (isConversionPending)
    terminal.out('Some runs are not converted yet. To free more, repeat this once xcron_runs_conversion_pending is 0.');
  return EXIT_CODES.done;
}

/** `xcron verify-state`. The exit code is 0 if the rebuilt state matches the stored state, otherwise 74. */
export async function runVerifyState(dataDir: string, terminal: Terminal): Promise<ExitCode> {
  const report = await verifyState(dataDir, createStepPrinter(terminal));
  for (const line of formatVerifyReport(report, dataDir)) terminal.out(addDataDirFlag(line, dataDir));
  if (report.kind !== 'same') terminal.out(escapeControlCharacters(formatRescueAdvice(dataDir)));
  return report.kind === 'same' ? EXIT_CODES.done : EXIT_CODES.storage;
}

function formatVerifyReport(report: VerifyReport, dataDir: string): readonly string[] {
  const path = escapeControlCharacters(resolve(dataDir));
  switch (report.kind) {
    case 'same':
    case 'different': {
      const { index, rebuiltFrom, entries, recorded, rebuilt } = report;
      const from =
        rebuiltFrom === 'log' ? 'from the log' : 'from the snapshot taken at the last compaction, and the log';
      return [
        `${path}: rebuilt ${from}, ${entries} entries replayed up to entry ${index}.`,
        report.kind === 'same'
          ? `State hash ${recorded}: identical.`
          : `State hash ${recorded} in the file, ${rebuilt} rebuilt: DIFFERENT. "xcron store rebuild" rebuilds the state from the log.`,
      ];
    }
    case 'rows-damaged':
      return [
        `${path}: CORRUPT. ${report.damagedRows} rows of the state have changed since they were written: ${report.examples.map(escapeControlCharacters).join(', ')}.`,
        '"xcron store rebuild" rebuilds the state from the log.',
      ];
    case 'out-of-reach':
      return [
        `${path}: every row of the state is intact, at entry ${report.index}.`,
        `The state cannot be rebuilt to compare it: the log begins at entry ${report.logBegins}, and there is no earlier snapshot of the state.`,
      ];
  }
}

/** Only an interactive terminal shows the steps of a long command. */
export const createStepPrinter = (terminal: Terminal): ((text: string) => void) =>
  terminal.errIsTty ? (text) => terminal.err(text) : () => {};

export const printNothingChanged = (terminal: Terminal, message: string): ExitCode =>
  printError(terminal, EXIT_CODES.refused, `nothing was changed: ${escapeControlCharacters(message)}`);

export type StoreAction<Flags> = (dataDir: string, terminal: Terminal, flags: Flags) => ExitCode | Promise<ExitCode>;

/** Runs an action on the data directory that the flags or the settings name, and diagnoses its storage errors. */
export async function withDataDir<Flags extends StoreFlags>(
  flags: Flags,
  context: CommandContext,
  action: StoreAction<Flags>,
): Promise<ExitCode> {
  // A broken configuration file must not prevent the repair of a directory that is named directly.
  const settings = flags.dataDir ? flags : readStoreSettings(flags, ['dataDir'], context);
  if (settings === null) return EXIT_CODES.usage;
  const dataDir = settings.dataDir ?? SETTINGS.dataDir.fallback;
  return handleStorageErrors(context.terminal, dataDir, () => action(dataDir, context.terminal, flags));
}

/**
 * Runs a store command, and prints a diagnosis if it throws a storage error. `dataDir` is the directory that the rescue
 * advice names; pass undefined where a rescue would not help.
 */
export async function handleStorageErrors(
  terminal: Terminal,
  dataDir: string | undefined,
  work: () => ExitCode | Promise<ExitCode>,
): Promise<ExitCode> {
  try {
    return await work();
  } catch (error) {
    const diagnosis = diagnoseStorageError(error, dataDir);
    if (diagnosis === null) throw error;
    return printStorageDiagnosis(terminal, diagnosis);
  }
}

/**
 * Converts a report to the output of `--json`. The field names, such as `damages`, are released. The inspection details
 * are omitted, because only truncation needs them.
 */
const toStoreReportJson = (report: StoreReport): unknown => {
  if (report.kind !== 'damaged') return report;
  const { kind, identity, corruptions, entriesLostAtLeast, appliedIndex, plan } = report;
  return { kind, identity, damages: corruptions, entriesLostAtLeast, appliedIndex, plan };
};

function formatStoreReport(report: StoreReport, dataDir: string): readonly string[] {
  const path = escapeControlCharacters(resolve(dataDir));
  switch (report.kind) {
    case 'absent':
      return [`${path}: no log was ever written here.`];
    case 'foreign':
      return [
        `${path}: ${escapeControlCharacters(report.message)}`,
        escapeControlCharacters(formatRescueAdvice(dataDir)),
      ];
    case 'unfinished-truncation':
      return [
        `${path}: a truncation was interrupted; "xcron store truncate --data-dir ${shellQuote(path)}" completes it.`,
      ];
    case 'unfinished-install':
      return [`${path}: the installation of a snapshot was interrupted; the next start completes it.`];
    case 'whole': {
      const { identity, firstIndex, lastIndex, lastTerm, sizeBytes, appliedIndex } = report;
      const entries =
        lastIndex < firstIndex ? 'no entries' : `entries ${firstIndex} to ${lastIndex}, the last of term ${lastTerm}`;
      return [
        `${path}: intact. Node ${identity.nodeId}, incarnation ${identity.incarnation}.`,
        `Log: ${entries}, ${sizeBytes} bytes, all read and verified.`,
        `State: ${formatAppliedIndex(appliedIndex)}.`,
      ];
    }
    case 'damaged':
      return [
        `${path}: CORRUPT.`,
        ...report.corruptions.map((damage) => `  ${escapeControlCharacters(describeStoreDamage(damage))}`),
        `State: ${formatAppliedIndex(report.appliedIndex)}.`,
        `Lost: at least ${report.entriesLostAtLeast} entries.`,
        formatTruncationPlan(report.plan, 'offered'),
        escapeControlCharacters(formatRescueAdvice(dataDir)),
      ];
  }
}

function describeStoreDamage(damage: StoreCorruption): string {
  switch (damage.kind) {
    case 'projection-ahead':
      return `state.db contains entry ${damage.appliedIndex}, but the log ends at ${damage.lastIndex}`;
    case 'projection-behind':
      return `state.db ends at entry ${damage.appliedIndex}, but the log begins after ${damage.baseIndex}`;
    case 'projection-unreadable':
      return `state.db cannot be read: ${damage.reason}`;
    default:
      return describeLogCorruption(damage);
  }
}

function formatAppliedIndex(applied: Extract<StoreReport, { kind: 'whole' }>['appliedIndex']): string {
  switch (applied.kind) {
    case 'absent':
      return 'none yet; the next start builds it from the log';
    case 'unreadable':
      return `cannot be read (${escapeControlCharacters(applied.reason)})`;
    case 'at':
      return `applied through entry ${applied.index}`;
  }
}

function formatTruncationPlan(plan: TruncationPlan | FeasibleTruncationPlan, when: 'offered' | 'done'): string {
  const would = when === 'offered' ? '"xcron store truncate --accept-loss" would: ' : '';
  switch (plan.kind) {
    case 'keep-prefix':
      return `${would}keep entries ${plan.base.index + 1} to ${plan.lastIndex}${
        plan.stateFile === 'set-aside' ? ', and rebuild the state from them' : ''
      }.`;
    case 'rest-on-projection':
      return `${would}keep the state as it was at entry ${plan.base.index}, and continue from there.`;
    case 'impossible':
      return `It cannot be truncated: ${escapeControlCharacters(plan.reason)}. Restore a backup, if there is one.`;
  }
}
