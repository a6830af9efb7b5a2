import type { SettingsPart } from '../../../store/repair/settings-checksums.ts';
import { findKeyKind, STATE_KINDS, type StateKind } from '../../../tasks/state-kinds.ts';

/** Maps the corruption in a state file to the kinds of state that it affects. Tasks are reported separately. */

export interface StateLoss {
  readonly kind: StateKind;
  /** `lost`: some state of this kind is known to be lost. `unverified`: it may be lost, changed or out of date. */
  readonly status: 'lost' | 'unverified';
  /** The lost entries that could be identified, such as calendar names. A row of `keys` is named without its prefix. */
  readonly names: readonly string[];
}

interface Corruption {
  /** The lost parts of the settings row, or null if the row cannot be verified. */
  readonly lostSettings: readonly SettingsPart[] | null;
  readonly lostKeys: readonly string[];
  readonly hasLostRuns: boolean;
  /** Whether rows other than these may be missing. */
  readonly hasUnknownRows: boolean;
}

const REPORTED_KINDS = STATE_KINDS.filter(({ name }) => name !== 'tasks');

export function listStateLosses({ lostSettings, lostKeys, hasLostRuns, hasUnknownRows }: Corruption): StateLoss[] {
  const keysByKind = Map.groupBy(lostKeys, findKeyKind);
  return REPORTED_KINDS.flatMap((kind): StateLoss[] => {
    const parts = lostSettings?.filter(({ field }) => kind.fields?.includes(field)) ?? [];
    const keys = keysByKind.get(kind) ?? [];
    const names = [...parts.flatMap(({ name }) => name ?? []), ...keys.map((key) => key.slice(kind.keyPrefix?.length))];
    const isLost = parts.length > 0 || keys.length > 0 || (kind.name === 'runs' && hasLostRuns);
    const hasRows = kind.keyPrefix !== undefined || kind.name === 'runs';
    const isUnverified = (kind.fields !== undefined && lostSettings === null) || (hasRows && hasUnknownRows);
    return [
      ...(isLost ? [{ kind, status: 'lost', names } as const] : []),
      ...(isUnverified ? [{ kind, status: 'unverified', names: [] } as const] : []),
    ];
  });
}

/** Adds the effect of lost log entries, which may have changed any kind of state. */
export const markAllUnverified = (losses: readonly StateLoss[]): readonly StateLoss[] => [
  ...losses.filter(({ status }) => status === 'lost'),
  ...REPORTED_KINDS.map((kind) => ({ kind, status: 'unverified', names: [] }) as const),
];
