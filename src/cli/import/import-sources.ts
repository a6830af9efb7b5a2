import { readdir } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { normalizeLineEndings } from '../../lib/text/text-encoding.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { decodeFile, readFileWithLimit, readTextFileWithLimit } from '../../server/config/read-text-file.ts';
import { formatNameList } from '../terminal.ts';
import type { ImportFile } from './import-entry.ts';
import { parseImportFile } from './import-file.ts';
import type { SettingReport } from './setting-table.ts';
import { listUnitFileNames } from './systemd-timers.ts';
import { parseSystemdUnits, type SystemdUnit, toUnitName } from './systemd-units.ts';

/** A file that was given on the command line. */
export interface ImportSource {
  /** The argument: a path, or `-`. */
  readonly file: string;
  /** The name of the file in messages. */
  readonly label: string;
  readonly text: string;
  readonly parsed: ImportFile;
}

interface SourceOptions {
  readonly users?: boolean;
  readonly timeout?: string;
}

/** Far larger than an import of 100,000 lines needs. */
const FILE_BYTES_MAX = 64 * 1_024 * 1_024;

/**
 * A comment line begins with a number sign, and in a systemd unit also with a semicolon. In a CronJob, such a line can be
 * part of a command.
 */
const stripComments = (text: string): string =>
  /\bkind["']? *: *["']?CronJob/.test(text) ? text : text.replace(/^[ \t]*[#;].*/gm, '');

/**
 * Reads and parses all files before anything is created. A systemd service is not a source of its own: it supplies
 * settings to the timers. The error has one message for each file that cannot be imported.
 */
export async function readImportSources(
  files: readonly string[],
  { users, timeout }: SourceOptions,
): Promise<Result<readonly ImportSource[], readonly string[]>> {
  const errors: string[] = [];
  const texts = new Map<string, string>();
  for (const file of new Set(files)) {
    const text = await readTextFileWithLimit(file, FILE_BYTES_MAX, stripComments);
    if (text.ok) texts.set(file, text.value);
    else errors.push(text.error);
  }
  const units: SystemdUnit[] = [];
  if ([...texts.values()].some(hasTimer)) {
    for (const [file, text] of texts) {
      if (hasTimer(text) || !/^[ \t]*\[Service\]/m.test(text)) continue;
      units.push(...parseUnitFile(text, file));
      texts.delete(file);
    }
  }
  const sources: ImportSource[] = [];
  for (const [file, text] of texts) {
    const [label, path] = file === '-' ? ['standard input', ''] : [escapeControlCharacters(file), resolve(file)];
    let parsed = parseImportFile(text, { path, users, units });
    const names = parsed.ok && path !== '' ? (parsed.value.missingServices ?? []) : [];
    const adjacent = await readUnits(dirname(path), names, errors);
    if (adjacent.length > 0) parsed = parseImportFile(text, { path, users, units: [...units, ...adjacent] });
    if (!parsed.ok) {
      errors.push(`${label}: ${parsed.error}`);
      continue;
    }
    const { settings, notes, missingServices = [] } = parsed.value;
    const missing = `The import did not find these services, and assumes no time limit and no retry: ${formatNameList(missingServices)}`;
    sources.push({
      ...{ file, label, text },
      parsed: {
        ...parsed.value,
        settings: timeout === undefined ? settings : settings.map((report) => overrideTimeout(report, timeout)),
        notes: missingServices.length === 0 ? notes : [...notes, missing],
      },
    });
  }
  return errors.length > 0 ? refused(errors) : ok(sources);
}

const hasTimer = (text: string): boolean => /^[ \t]*\[Timer\]/m.test(text);

const parseUnitFile = (text: string, path: string): readonly SystemdUnit[] =>
  parseSystemdUnits(normalizeLineEndings(text).split('\n'), path);

/** Reads those of the named units that are in a directory. Adds to `errors` if one cannot be decoded. */
async function readUnits(
  directory: string,
  names: readonly string[],
  errors: string[],
): Promise<readonly SystemdUnit[]> {
  const units: SystemdUnit[] = [];
  const files = names.length === 0 ? [] : await readdir(directory).catch((): string[] => []);
  // Lower case sorts last, so the exact name wins over other spellings of its extension.
  const fileByUnit = new Map(files.sort().map((file) => [toUnitName(file), file]));
  for (const name of names.flatMap(listUnitFileNames)) {
    const path = join(directory, fileByUnit.get(name) ?? name);
    const bytes = await readFileWithLimit(path, FILE_BYTES_MAX);
    if (!bytes.ok) continue;
    const text = decodeFile(path, bytes.value, stripComments);
    if (text.ok) units.push(...parseUnitFile(text.value, path));
    else errors.push(text.error);
  }
  return units;
}

const overrideTimeout = (report: SettingReport, timeout: string): SettingReport =>
  report.fields?.timeout === undefined
    ? report
    : { ...report, handling: 'mapped', effect: `\`timeout: ${timeout}\`, from --timeout` };
