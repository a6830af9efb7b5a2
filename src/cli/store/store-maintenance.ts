import { existsSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import {
  checkStore,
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
} from '../../node/maintenance.ts';
import { type Asked, EXIT, type ExitCode } from '../action.ts';
import { rescueAdvice, sayStorageTrouble, storageTrouble, withPlace } from '../serve/storage-failure.ts';
import { printable, type Terminal } from '../terminal.ts';

export interface TruncateFlags {
  readonly dataDir: string;
  readonly acceptLoss?: true;
}

const WILL_START: readonly StoreReport['kind'][] = ['whole', 'absent', 'unfinished-install'];

/**
 * Exit code 0 if the log is whole or not written yet, 2 if the directory does not exist, 74 if a node would refuse to
 * start.
 */
export async function check(
  { dataDir, json }: { readonly dataDir: string; readonly json?: true },
  { terminal }: Asked,
): Promise<ExitCode> {
  if (!existsSync(dataDir)) {
    // An error, so that a script with a typo in its path does not conclude that all is well.
    terminal.err(
      `xcron: there is no directory ${printable(resolve(dataDir))}: give the data directory of the node with --data-dir`,
    );
    return EXIT.usage;
  }
  if (statSync(dataDir).isFile()) return checkBackup(dataDir, json === true, terminal);
  return onStore(terminal, dataDir, () => {
    const report = checkStore(dataDir);
    if (json === true) terminal.out(JSON.stringify(withoutRows(report)));
    else for (const line of reportInWords(report, dataDir)) terminal.out(withPlace(line, dataDir));
    return WILL_START.includes(report.kind) ? EXIT.done : EXIT.storage;
  });
}

/** Somebody who has a backup wants to know the same of it. */
function checkBackup(file: string, isJson: boolean, terminal: Terminal): Promise<ExitCode> {
  return onStore(terminal, undefined, async () => {
    const record = await verifyBackup(file);
    const madeAt = new Date(record.madeAtMs).toISOString();
    if (isJson) terminal.out(JSON.stringify({ kind: 'backup', ...record }));
    else {
      terminal.out(`${printable(resolve(file))}: whole. Every row was read and verified.`);
      terminal.out(`It is a backup of cluster ${record.clusterId} at entry ${record.index}, made ${madeAt}.`);
    }
    return EXIT.done;
  });
}

export async function truncate({ dataDir, acceptLoss }: TruncateFlags, { terminal }: Asked): Promise<ExitCode> {
  return onStore(terminal, dataDir, () => {
    const done = truncateStore(dataDir, { acceptLoss: acceptLoss === true, nowMs: Date.now() });
    if (!done.ok) {
      const { error } = done;
      if (error.code !== 'nothing_to_lose' && error.report !== undefined) {
        for (const line of reportInWords(error.report, dataDir)) terminal.out(withPlace(line, dataDir));
      }
      terminal.err(`xcron: nothing was changed: ${printable(error.message)}`);
      if (error.code === 'impossible' && error.report === undefined) terminal.err(printable(rescueAdvice(dataDir)));
      return error.code === 'impossible' ? EXIT.storage : EXIT.refused;
    }
    if (done.value.kind === 'resumed') {
      terminal.out('An earlier truncation was interrupted; it is complete now.');
      return EXIT.done;
    }
    const { plan, lastIndex, entriesLostAtLeast, damagedCopy } = done.value;
    terminal.out(`The log now ends at entry ${lastIndex}; at least ${entriesLostAtLeast} entries are lost.`);
    terminal.out(planInWords(plan, 'done'));
    if (plan.kind === 'rest-on-projection') {
      terminal.out(
        'state.db is now the only copy of the tasks until the node has started and written another: keep a backup of the directory.',
      );
    }
    terminal.out(`The original files are kept in ${printable(damagedCopy)}`);
    return EXIT.done;
  });
}

export async function rebuild({ dataDir }: { readonly dataDir: string }, { terminal }: Asked): Promise<ExitCode> {
  return onStore(terminal, dataDir, async () => {
    const { from, appliedIndex } = await rebuildState(dataDir);
    const beginning = from === 'log' ? 'from the first entry of the log' : `from the copy at entry ${appliedIndex}`;
    terminal.out(`The next start rebuilds the state ${beginning}.`);
    return EXIT.done;
  });
}

/** Exit code 0 if both states are the same, otherwise 74. */
export async function verify({ dataDir }: { readonly dataDir: string }, { terminal }: Asked): Promise<ExitCode> {
  return onStore(terminal, dataDir, async () => {
    const report = await verifyState(dataDir, (text) => {
      if (terminal.errIsTty) terminal.err(text);
    });
    for (const line of verificationInWords(report, dataDir)) terminal.out(withPlace(line, dataDir));
    if (report.kind !== 'same') terminal.out(printable(rescueAdvice(dataDir)));
    return report.kind === 'same' ? EXIT.done : EXIT.storage;
  });
}

function verificationInWords(report: VerifyReport, dataDir: string): readonly string[] {
  const at = printable(resolve(dataDir));
  switch (report.kind) {
    case 'same':
    case 'different': {
      const { index, rebuiltFrom, entries, recorded, rebuilt } = report;
      const from = rebuiltFrom === 'log' ? 'from the log' : 'from the copy made at the last compaction, and the log';
      return [
        `${at}: rebuilt ${from}, ${entries} entries replayed up to entry ${index}.`,
        report.kind === 'same'
          ? `State hash ${recorded}: the same.`
          : `State hash ${recorded} in the file, ${rebuilt} rebuilt: DIFFERENT. "xcron store rebuild" rebuilds the state from the log.`,
      ];
    }
    case 'rows-damaged':
      return [
        `${at}: DAMAGED. ${report.damagedRows} rows of the state have changed since they were written: ${report.examples.map(printable).join(', ')}.`,
        '"xcron store rebuild" rebuilds the state from the log.',
      ];
    case 'out-of-reach':
      return [
        `${at}: every row of the state is as it was written, at entry ${report.index}.`,
        `The state cannot be rebuilt to compare it: the log begins at entry ${report.logBegins}, and there is no copy of the state from before.`,
      ];
  }
}

/**
 * `dataDir` is the directory that the advice to rescue tasks names if the work fails. Leave it out where a rescue does
 * not help.
 */
export async function onStore(
  terminal: Terminal,
  dataDir: string | undefined,
  work: () => ExitCode | Promise<ExitCode>,
): Promise<ExitCode> {
  try {
    return await work();
  } catch (error) {
    const trouble = storageTrouble(error, dataDir);
    if (trouble === null) throw error;
    return sayStorageTrouble(terminal, trouble);
  }
}

/** Only the truncation needs the rest of the inspection. */
const withoutRows = (report: StoreReport): unknown => {
  if (report.kind !== 'damaged') return report;
  const { inspection: _, ...rest } = report;
  return rest;
};

function reportInWords(report: StoreReport, dataDir: string): readonly string[] {
  const at = printable(resolve(dataDir));
  switch (report.kind) {
    case 'absent':
      return [`${at}: no log was ever written here.`];
    case 'foreign':
      return [`${at}: ${printable(report.message)}`, printable(rescueAdvice(dataDir))];
    case 'unfinished-truncation':
      return [`${at}: a truncation was interrupted; "xcron store truncate --data-dir ${at}" completes it.`];
    case 'unfinished-install':
      return [`${at}: the installation of a snapshot was interrupted; the next start completes it.`];
    case 'whole': {
      const { identity, firstIndex, lastIndex, lastTerm, sizeBytes, appliedIndex } = report;
      const entries =
        lastIndex < firstIndex ? 'no entries' : `entries ${firstIndex} to ${lastIndex}, the last of term ${lastTerm}`;
      return [
        `${at}: whole. Node ${identity.nodeId}, start ${identity.incarnation}.`,
        `Log: ${entries}, ${sizeBytes} bytes, every one read and verified.`,
        `State: ${appliedInWords(appliedIndex)}.`,
      ];
    }
    case 'damaged':
      return [
        `${at}: DAMAGED.`,
        ...report.corruptions.map((damage) => `  ${printable(damageInWords(damage))}`),
        `State: ${appliedInWords(report.appliedIndex)}.`,
        `Lost: at least ${report.entriesLostAtLeast} entries.`,
        planInWords(report.plan, 'offered'),
        printable(rescueAdvice(dataDir)),
      ];
  }
}

function damageInWords(damage: StoreCorruption): string {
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

function appliedInWords(applied: Extract<StoreReport, { kind: 'whole' }>['appliedIndex']): string {
  switch (applied.kind) {
    case 'absent':
      return 'none yet; the next start builds it from the log';
    case 'unreadable':
      return `cannot be read (${printable(applied.reason)})`;
    case 'at':
      return `applied through entry ${applied.index}`;
  }
}

function planInWords(plan: TruncationPlan | FeasibleTruncationPlan, when: 'offered' | 'done'): string {
  const would = when === 'offered' ? '"xcron store truncate --accept-loss" would: ' : '';
  switch (plan.kind) {
    case 'keep-prefix':
      return `${would}keep entries ${plan.base.index + 1} to ${plan.lastIndex}${
        plan.stateFile === 'set-aside' ? ', and rebuild the state from them' : ''
      }.`;
    case 'rest-on-projection':
      return `${would}keep the state as it was at entry ${plan.base.index}, and continue from there.`;
    case 'impossible':
      return `It cannot be truncated: ${printable(plan.reason)}. Restore a backup, if there is one.`;
  }
}
