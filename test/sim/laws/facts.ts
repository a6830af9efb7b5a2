/**
 * The facts of a world are what its user can see at the end of a scenario: the results of the writes, what the targets
 * received, and what the API reports. Two worlds agree if they have the same facts at nearly the same times.
 */
import assert from 'node:assert/strict';
import type { Execution, Task } from '../../../src/client/responses.ts';
import { isExcused } from './exceptions.ts';
import { omitFields } from './fields.ts';
import type { Play } from './play.ts';
import { toTimestamp } from './world/api.ts';
import type { Alert } from './world/targets.ts';

export interface Fact {
  readonly kind: 'write' | 'call' | 'alert' | 'state' | 'health' | 'report';
  /** The task's key. Empty for a write. */
  readonly key: string;
  readonly text: string;
  readonly atMs?: number;
  /** Only for a call. */
  readonly nominalAtMs?: number;
  /** Only for the retry of a request that got no response: the time since the first such request of its run. */
  readonly pacedForMs?: number;
}

/** Whether an exception covers a fact. `all` has the facts of both worlds. */
export type Excuse = (fact: Fact, all: readonly Fact[]) => boolean;

/** A variation can delay a run by an election or a few turns. Every policy acts on a larger scale. */
const TOLERANCE_MS = 15_000;
/** Pacing starts after about a minute, and its intervals grow with the run's age. So does a tolerated delay before it. */
const PACED_TOLERANCE_SHARE = 0.2;
/** Calls that start within this time of each other can end in either order. */
const RACE_MS = 100;
const LISTED_DIFFERENCES_MAX = 5;
const LISTED_RUNS_MAX = 30;

export async function collectFacts(play: Play): Promise<Fact[]> {
  const { calls, alerts } = play.world.targets;
  const facts: Fact[] = play.writes.map((text) => ({ kind: 'write', key: '', text }));
  for (const { key, nominalAt, status, atMs } of calls) {
    const text = `for ${nominalAt}: ${status ?? 'no response'}`;
    const unanswered = calls.find((call) => call.key === key && call.nominalAt === nominalAt && call.status === null);
    const pacedForMs = Math.max(0, atMs - (unanswered?.atMs ?? atMs));
    facts.push({ kind: 'call', key, text, atMs, nominalAtMs: Date.parse(nominalAt), pacedForMs });
  }
  for (const { atMs, body } of alerts)
    facts.push({ kind: 'alert', key: body.task?.key ?? '', text: formatAlert(body), atMs });
  for (const key of play.keys) facts.push(...(await collectTaskFacts(play, key)));
  return facts;
}

async function collectTaskFacts(play: Play, key: string): Promise<Fact[]> {
  const task = await play.readTask(key);
  if (task === null || (await play.isPastRetention(key))) return [];
  const next = task.health === 'healthy' ? `, next at ${await findNextUnsentTime(play, key, task)}` : '';
  // The columns say what became of each due time. The reasons within a column depend on how the run was created.
  const columns = omitFields((await play.readReport(key)) ?? {}, ['outcomes', 'counts_only']);
  return [
    { kind: 'state', key, text: task.state },
    { kind: 'health', key, text: `${task.health}${formatBlocker(task.health_cause)}${next}` },
    ...Object.entries(columns).map(([column, count]): Fact => ({ kind: 'report', key, text: `${column} ${count}` })),
  ];
}

/**
 * `next_at` is the first due time that has no run. A plain task gets its run when it can start, and a task with `after`
 * when it is due. So a time that waits for its turn is the `next_at` of one, and an unsent run of the other.
 */
async function findNextUnsentTime(play: Play, key: string, task: Task): Promise<string | null> {
  const runs = task.open_executions > 0 ? await play.listNewestRuns(key, LISTED_RUNS_MAX) : [];
  const unsent = runs.findLast(
    ({ trigger, state, attempts }) => trigger === 'schedule' && state === 'waiting' && attempts.length === 0,
  );
  return unsent?.scheduled_at ?? task.next_at;
}

const formatBlocker = (cause?: Pick<Alert, 'upstream'> | null): string =>
  cause?.upstream ? ' (blocked by its upstream task)' : '';

const formatAlert = (alert: Alert): string =>
  `${alert.type}${alert.retrying ? ' (retrying)' : ''}${formatBlocker(alert)}`;

export const isFailureAlert = ({ kind, text }: Fact): boolean => kind === 'alert' && text !== 'execution.succeeded';

export const isReportOf = ({ kind, text }: Fact, ...columns: string[]): boolean =>
  kind === 'report' && columns.some((column) => text.startsWith(column));

const formatFact = ({ kind, key, text, atMs }: Fact): string =>
  [kind, key, text, atMs === undefined ? '' : `at ${toTimestamp(atMs)}`].filter((part) => part !== '').join(' ');

const toleranceMsOf = ({ pacedForMs = 0 }: Fact): number =>
  isExcused('pacedIntervalsGrow') ? Math.max(TOLERANCE_MS, pacedForMs * PACED_TOLERANCE_SHARE) : TOLERANCE_MS;

const isSameFact = (one: Fact, other: Fact): boolean =>
  one.kind === other.kind &&
  one.key === other.key &&
  one.text === other.text &&
  Math.abs((one.atMs ?? 0) - (other.atMs ?? 0)) <= toleranceMsOf(one);

/** Whether one run of the task has failed while another one succeeded, in the period that ends at `untilMs`. */
function hasRace(key: string, all: readonly Fact[], fromMs: number, untilMs: number): boolean {
  const calls = all.filter(
    ({ kind, atMs = 0, ...fact }) => kind === 'call' && fact.key === key && fromMs <= atMs && atMs <= untilMs,
  );
  const successes = calls.filter(({ text }) => text.endsWith(': 200'));
  const isRacing = (one: Fact, other: Fact): boolean =>
    one.nominalAtMs !== other.nominalAtMs && Math.abs((one.atMs ?? 0) - (other.atMs ?? 0)) <= RACE_MS;
  return calls.some((call) => !successes.includes(call) && successes.some((success) => isRacing(call, success)));
}

/** The order in a race decides whether this failure alerts or the next one, and after the last calls, the health. */
function followsRace(fact: Fact, all: readonly Fact[]): boolean {
  const { key, atMs = 0 } = fact;
  if (isFailureAlert(fact)) return isExcused('successRearmsAlert', hasRace(key, all, 0, atMs));
  if (fact.kind !== 'health') return false;
  const lastCallMs = Math.max(...all.flatMap((one) => (one.kind === 'call' && one.key === key ? (one.atMs ?? 0) : [])));
  return isExcused('successEndsFailing', hasRace(key, all, lastCallMs - RACE_MS, lastCallMs));
}

/** In the message, `-` marks a fact of only the first world, and `+` one of only the second. */
export function assertSameFacts(
  first: readonly Fact[],
  second: readonly Fact[],
  mayDiffer: Excuse = () => false,
): void {
  const all = [...first, ...second];
  const mustAgree = (fact: Fact): boolean => !mayDiffer(fact, all) && !followsRace(fact, all);
  const onlyInFirst: Fact[] = [];
  const onlyInSecond = second.filter(mustAgree);
  for (const fact of first.filter(mustAgree)) {
    const index = onlyInSecond.findIndex((other) => isSameFact(fact, other));
    if (index === -1) onlyInFirst.push(fact);
    else onlyInSecond.splice(index, 1);
  }
  const list = (sign: string, facts: readonly Fact[]): string[] =>
    facts.slice(0, LISTED_DIFFERENCES_MAX).map((fact) => `${sign} ${formatFact(fact)}`);
  const differences = [...list('-', onlyInFirst), ...list('+', onlyInSecond)];
  assert.ok(differences.length === 0, ['the worlds differ', ...differences].join('\n'));
}

/** Describes a world for the reader of a replay: its definitions, its facts, and the history of its runs. */
export async function describeWorld(play: Play): Promise<string> {
  const lines = [...play.definitions].map(([key, definition]) => `task ${key} ${JSON.stringify(definition)}`);
  lines.push(...(await collectFacts(play)).map(formatFact));
  for (const key of new Set([...play.keys, ...play.world.targets.calls.map((call) => call.key)])) {
    const runs = await play.listNewestRuns(key, LISTED_RUNS_MAX);
    for (const run of runs.toReversed()) lines.push(`run ${key} ${formatRun(run)}`);
  }
  return lines.join('\n');
}

function formatRun({ run, trigger, scheduled_at, state, ended_at, attempts }: Execution): string {
  const { error, excerpt } = attempts.at(-1) ?? {};
  const end = ended_at === null ? null : `at ${ended_at}`;
  return [run, `(${trigger})`, `for ${scheduled_at}:`, state, end, error, excerpt].filter(Boolean).join(' ');
}
