import type { StepRecord, TracedMessage, TraceRecord } from './format.ts';
import { replayRoleMachine } from './role-replay.ts';

/** Returns a one-line description of a trace line. */

export function describeTraceRecord(line: TraceRecord, nameOf = (taskId: string) => taskId): string {
  switch (line.what) {
    case 'step':
      return describeStep(line) || 'timer tick';
    case 'move':
      return `${line.machine}${line.machine === 'attempt' ? ` ${describeAttempt(line.of, nameOf)}` : ''}: ${line.event}, ${line.from} → ${line.to}`;
    case 'note':
      return `${describeNoteKind(line.kind)}${formatNoteFields(line.says)}`;
    case 'gap':
      return line.why === 'unseen'
        ? `records are missing here${line.lines === 0 ? '' : `, at least ${line.lines} lines`}`
        : `${line.lines} lines were omitted`;
  }
}

function describeAttempt(id: string, nameOf: (taskId: string) => string): string {
  const [taskId = '', run, attempt] = id.split('/');
  return attempt === undefined ? id : `${attempt} of #${run} ${nameOf(taskId)}`;
}

/**
 * These events are sent in every role, but only a leader accepts them. Showing that other roles ignore them would be
 * noise.
 */
export const ROUTINE_EVENTS: ReadonlySet<string> = new Set(['PROPOSED', 'READ_ASKED']);

function describeStep(line: StepRecord): string {
  const parts: string[] = [];
  for (const { event, from, to, refused } of replayRoleMachine(line)) {
    if (ROUTINE_EVENTS.has(event.type)) continue;
    if (refused !== null) parts.push(`${event.type} ignored`);
    else if (from.role !== to.role) parts.push(`${event.type}: ${from.role} → ${to.role}`);
    else parts.push(event.type);
  }
  parts.push(...describeMessages('←', line.got), ...describeMessages('→', line.sent));
  const { wrote = [] } = line;
  const first = wrote[0]?.index;
  const last = wrote.at(-1)?.index;
  if (first !== undefined) parts.push(first === last ? `wrote ${first}` : `wrote ${first}–${last}`);
  for (const also of line.also ?? []) {
    const type = String(also.type);
    // `type` comes from a file and could name a property of Object.prototype.
    const describe = Object.hasOwn(OTHER_DESCRIPTIONS, type) ? OTHER_DESCRIPTIONS[type] : undefined;
    if (describe !== undefined) parts.push(describe(also));
  }
  if (line.refused !== undefined) parts.push(`${line.refused.length} preconditions failed`);
  return parts.join(' · ');
}

/** Descriptions of the other inputs and effects. Types that are not listed appear only in the line's details. */
const OTHER_DESCRIPTIONS: Readonly<Record<string, (also: Readonly<Record<string, unknown>>) => string>> = {
  propose: ({ count }) => `${count} proposed`,
  committed: ({ index }) => `committed ${index}`,
  applied: ({ index }) => `applied ${index}`,
  refused: ({ count }) => `${count} proposals rejected`,
  'read-ready': ({ count }) => `${count} reads confirmed`,
  'read-refused': ({ count }) => `${count} reads rejected`,
  dropped: ({ from, cause }) => `dropped a message from ${from}: ${cause}`,
  persisted: () => 'on disk',
  'configuration-changed': () => 'members changed',
  'make-snapshot': () => 'creates a snapshot',
  'install-snapshot': () => 'installs a snapshot',
  'snapshot-installed': () => 'snapshot installed',
  transfer: ({ to }) => `transfers leadership to ${to}`,
  retire: () => 'is shutting down',
  unreachable: ({ peer }) => `cannot reach ${peer}`,
  'look-for': ({ peer }) => `lost contact with ${peer} and pings it`,
  absent: ({ peer }) => `${peer} has exited or lost its connection`,
};

/** Describes messages, grouped by kind. */
function describeMessages(arrow: string, messages: readonly TracedMessage[] = []): readonly string[] {
  const byKind = new Map<string, string[]>();
  for (const { kind, peer } of messages) byKind.set(kind, [...(byKind.get(kind) ?? []), peer]);
  return [...byKind].map(([kind, peers]) => `${arrow} ${kind} ${[...new Set(peers)].join(' ')}`);
}

/** Note kinds are stored in trace files and cannot be renamed, so some of them have a separate display label. */
const NOTE_KIND_LABELS: ReadonlyMap<string, string> = new Map([
  ['does not answer', 'is unreachable'],
  ['answers again', 'is reachable again'],
  ['is not seen', 'is not observed'],
  ['is seen again', 'is observed again'],
  ['was started again', 'restarted'],
  ['cut off', 'partitioned'],
  ['disk is quick', 'disk is fast'],
  ['asked for a task', 'receives a create request'],
  ['is off', 'is down'],
  ['passes on', 'forwards the request'],
  ['knows no leader', 'has no leader'],
  ['leaves unanswered', 'sends no response'],
  ['gets no answer', 'gets no response'],
  ['task is refused', 'task is rejected'],
]);

export const describeNoteKind = (kind: string): string => NOTE_KIND_LABELS.get(kind) ?? kind;

function formatNoteFields(fields: Readonly<Record<string, unknown>> | undefined): string {
  const text = fields === undefined ? '' : JSON.stringify(fields);
  return text === '' || text === '{}' ? '' : ` ${text}`;
}
