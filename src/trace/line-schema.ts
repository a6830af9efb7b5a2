import { isRecord } from '../lib/base/is-record.ts';
import type { TraceHeader } from './format.ts';

/** Validates that a parsed trace line has all fields that the debugger reads. Extra fields are ignored. */

type Check = (value: unknown) => boolean;

const isText: Check = (value) => typeof value === 'string';
const isNumber: Check = (value) => typeof value === 'number' && Number.isFinite(value);
const isCount: Check = (value) => Number.isSafeInteger(value) && (value as number) >= 0;
const isTextOrNull: Check = (value) => value === null || isText(value);
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value);
const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check);
const objectWith =
  (checks: Readonly<Record<string, Check>>): Check =>
  (value) =>
    isRecord(value) && Object.entries(checks).every(([name, check]) => check(value[name]));

export const RAFT_ROLES = ['recovering', 'learner', 'follower', 'preCandidate', 'candidate', 'leader', 'removed'];
const isRole: Check = (value) => RAFT_ROLES.includes(value as string);

const role = { role: isRole, term: isCount, vote: isTextOrNull, leader: isTextOrNull };
const message = objectWith({ kind: isText, peer: isText, term: isCount, says: isRecord });
const entry = objectWith({ index: isCount, term: isCount, kind: isText, data: optional(isText) });
const peer = objectWith({ state: isText, match: isCount, next: isCount, inFlight: isCount });
const at = { line: isCount, atMs: isNumber };

export const TRACE_RECORD_SCHEMAS: Readonly<Record<string, Readonly<Record<string, Check>>>> = {
  step: {
    ...at,
    ...role,
    node: isText,
    last: isCount,
    commit: isCount,
    applied: isCount,
    lastTerm: optional(isCount),
    election: optional((value) => value === true),
    before: optional(objectWith({ ...role, self: isText })),
    moves: optional(listOf(objectWith({ type: isText }))),
    got: optional(listOf(message)),
    sent: optional(listOf(message)),
    wrote: optional(listOf(entry)),
    peers: optional((value) => isRecord(value) && Object.values(value).every(peer)),
    refused: optional(listOf(objectWith({ index: isCount, pair: isCount, failed: isRecord }))),
    also: optional(listOf(isRecord)),
  },
  move: {
    ...at,
    node: isText,
    machine: isText,
    of: isText,
    event: isText,
    from: isText,
    to: isText,
    reason: optional(isText),
  },
  note: { ...at, node: optional(isText), kind: isText, says: optional(isRecord) },
  gap: { atMs: isNumber, node: isText, lines: isCount, why: optional((value) => value === 'unseen') },
  end: { lines: isCount },
};

const header = objectWith({
  version: isCount,
  source: (value) => value === 'live' || value === 'sim',
  clusterId: isText,
  nodes: listOf(isText),
  made: isText,
});

export const isTraceHeader = (value: unknown): value is TraceHeader => header(value);

/**
 * Classifies a parsed line as `line`, `end`, or `unknown` for a type that this build does not know. Any other result is
 * an error message.
 */
export function classifyTraceRecord(value: unknown): 'line' | 'end' | 'unknown' | (string & {}) {
  if (!isRecord(value) || typeof value.what !== 'string') return 'it has no field "what"';
  const checks = Object.hasOwn(TRACE_RECORD_SCHEMAS, value.what) ? TRACE_RECORD_SCHEMAS[value.what] : undefined;
  if (checks === undefined) return 'unknown';
  for (const [name, check] of Object.entries(checks)) {
    if (!check(value[name])) return `"${name}" of a ${value.what} is ${formatExcerpt(value[name])}`;
  }
  return value.what === 'end' ? 'end' : 'line';
}

const EXCERPT_CHARS = 40;

function formatExcerpt(value: unknown): string {
  if (value === undefined) return 'missing';
  const text = JSON.stringify(value);
  return text.length > EXCERPT_CHARS ? `${text.slice(0, EXCERPT_CHARS)}…` : text;
}
