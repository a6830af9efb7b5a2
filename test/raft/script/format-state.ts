import type { TestCluster } from '../cluster/cluster.ts';
import { entryAt, lastIndexOf } from '../cluster/disk.ts';
import { formatConfiguration, formatMemberId } from '../cluster/format.ts';

/** Prints the state of the nodes in the style of the paper's figures. */

/**
 * Formats the logs as a table with one column per index, showing the term of the entry on disk. Compacted entries are
 * dots.
 */
export function formatLogs({ nodes }: TestCluster): string[] {
  const ends = [...nodes.values()].map(({ disk }) => lastIndexOf(disk));
  const width = 1 + String(Math.max(0, ...ends)).length;
  const cell = (value: string | number): string => String(value).padStart(width);
  const columns = Array.from({ length: Math.max(0, ...ends) }, (_, at) => at + 1);
  const rows = [...nodes.values()].map(({ name, disk, core }) => {
    const terms = columns.map((index) => (index <= disk.base.index ? '·' : (entryAt(disk, index)?.term ?? '')));
    return `${name.padEnd(6)}${terms.map(cell).join('')}   ${core === null ? 'crashed' : `commit ${core.commitIndex}`}`;
  });
  return [`index ${columns.map(cell).join('')}`, ...rows];
}

export const formatRoles = ({ nodes }: TestCluster): string[] =>
  [...nodes.values()].map(({ name, core }) => {
    if (core === null) return `${name} crashed`;
    const { term, votedFor, leader } = core.role.context;
    return `${name} ${core.role.value}, term ${term}, vote ${formatMemberId(votedFor)}, leader ${formatMemberId(leader)}`;
  });

export const formatMembers = ({ nodes }: TestCluster): string[] =>
  [...nodes.values()].map(({ name, core }) =>
    core === null ? `${name} crashed` : `${name} ${formatConfiguration(core.configuration)}`,
  );
