import { basename } from 'node:path';
import type { SourceSetting } from './setting-table.ts';

export interface UnitSetting extends SourceSetting {
  readonly value: string;
}

export interface SystemdUnit {
  /** The file name, or an empty string if it is unknown. */
  readonly file: string;
  kind: 'timer' | 'service' | 'other';
  /** The line number of the `[Timer]` or `[Service]` section. */
  line: number;
  readonly settings: UnitSetting[];
}

/** Matches the file name that `systemctl cat` and `tail` print above each file. */
const FILE_HEADING = /^(?:#|==>)\s*(\S+\.(?:timer|service|conf|path|socket|target|mount))(?:\s*<==)?$/i;
/** Longer than any setting that xcron reads. */
const LINE_CHARS_MAX = 4_096;
const KIND_BY_SECTION = new Map<string, SystemdUnit['kind']>([
  ['[Timer]', 'timer'],
  ['[Service]', 'service'],
]);
const isComment = (content: string): boolean => /^(?:[#;]|==>|```)/.test(content);

/** Unit names are case-sensitive, so only the extension is converted to lower case. */
export const toUnitName = (path: string): string =>
  basename(path).replace(/\.\w+$/, (extension) => extension.toLowerCase());

/** Parses one unit file, several concatenated files, or the output of `systemctl cat`. See systemd.syntax(7). */
export function parseSystemdUnits(lines: readonly string[], path: string): readonly SystemdUnit[] {
  const units: SystemdUnit[] = [];
  const addUnit = (file: string): SystemdUnit => {
    const added: SystemdUnit = { file, kind: 'other', line: 1, settings: [] };
    units.push(added);
    return added;
  };
  let unit = addUnit(/\.(?:timer|service)$/i.test(path) ? toUnitName(path) : '');
  let hasHeadings = false;
  let scope = '';
  for (let index = 0; index < lines.length; index += 1) {
    const line = index + 1;
    let content = (lines[index] ?? '').slice(0, LINE_CHARS_MAX).trim();
    const [, heading] = FILE_HEADING.exec(content) ?? [];
    if (heading !== undefined) {
      // A drop-in file in backup.timer.d overrides backup.timer.
      const file = toUnitName(heading.replace(/\.d\/[^/]+$/i, ''));
      if (file !== unit.file) unit = addUnit(file);
      hasHeadings = true;
    }
    if (content === '' || isComment(content)) continue;
    while (content.endsWith('\\') && index + 1 < lines.length && content.length < LINE_CHARS_MAX) {
      index += 1;
      const next = (lines[index] ?? '').trim();
      if (!isComment(next)) content = `${content.slice(0, -1)} ${next}`;
    }
    if (content.startsWith('[')) {
      scope = content;
      const kind = KIND_BY_SECTION.get(scope);
      // Without file headings, a `[Unit]` section or a section of another kind of unit starts the next file.
      const isNextFile = (scope === '[Unit]' && !hasHeadings) || (kind !== undefined && kind !== unit.kind);
      if (unit.kind !== 'other' && isNextFile) unit = addUnit('');
      if (kind !== undefined && unit.kind === 'other') [unit.kind, unit.line] = [kind, line];
      continue;
    }
    const [name = '', ...value] = content.split('=');
    unit.settings.push({ line, scope, name: name.trim(), value: value.join('=').trim() });
  }
  return units;
}
