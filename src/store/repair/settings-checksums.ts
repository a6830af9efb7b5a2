import type { StateMeta } from '../../tasks/entities.ts';
import { formatHash, hashRow } from '../state/rows/entity-hash.ts';
import { encodeMeta } from '../state/rows/rows.ts';

/**
 * Checksums for the parts of the settings row, stored in the record of a backup. The state hash only shows that
 * something in a file is corrupt. These checksums show which setting, even if the row is no longer valid JSON.
 */
export interface SettingsChecksums {
  /** The hash of the whole row, as a decimal number. */
  readonly rowHash: string;
  readonly parts: readonly PartChecksum[];
}

/** A field of `StateMeta`, or one named entry of a field. */
export interface SettingsPart {
  readonly field: keyof StateMeta;
  readonly name?: string;
}

interface PartChecksum extends SettingsPart {
  /** The length and hash of the part's JSON value. */
  readonly length: number;
  readonly hash: string;
}

/** The fields whose entries are independent, so that the loss of one does not invalidate the others. */
const MAP_FIELDS: ReadonlySet<string> = new Set(['calendars', 'limits', 'targets', 'healthChecks', 'quotas', 'tokens']);

const hashPart = (json: string): string => formatHash(hashRow('meta', 'part', json));

export function computeSettingsChecksums(meta: StateMeta): SettingsChecksums {
  const row = encodeMeta(meta);
  const checksum = (part: SettingsPart, value: unknown): PartChecksum => {
    const json = JSON.stringify(value);
    return { ...part, length: json.length, hash: hashPart(json) };
  };
  const fields = Object.entries(JSON.parse(row) as object) as [keyof StateMeta, object][];
  const parts = fields.flatMap(([field, value]) =>
    MAP_FIELDS.has(field)
      ? Object.entries(value).map(([name, entry]) => checksum({ field, name }, entry))
      : [checksum({ field }, value)],
  );
  return { rowHash: String(hashRow('meta', '', row)), parts };
}

/** Extracts the parts of a corrupt settings row that match their checksums, and lists the other parts. */
export function salvageSettings(
  row: string,
  { parts }: SettingsChecksums,
): { readonly meta: Partial<StateMeta>; readonly lost: readonly SettingsPart[] } {
  const fields: Record<string, unknown> = {};
  const lost: SettingsPart[] = [];
  for (const part of parts) {
    const { field, name } = part;
    const json = findPart(row, part);
    if (json === null) lost.push(part);
    else if (name === undefined) fields[field] = JSON.parse(json);
    else fields[field] = { ...(fields[field] as object | undefined), [name]: JSON.parse(json) };
  }
  return { meta: fields, lost };
}

function findPart(row: string, { field, name, length, hash }: PartChecksum): string | null {
  const key = `${JSON.stringify(name ?? field)}:`;
  for (let at = row.indexOf(key); at >= 0; at = row.indexOf(key, at + 1)) {
    const json = row.slice(at + key.length, at + key.length + length);
    if (hashPart(json) === hash) return json;
  }
  return null;
}
