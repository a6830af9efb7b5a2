import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { type Clock, givingTurns } from '../clock.ts';
import type { SchedulerNode } from '../node/api.ts';
import type { Result } from '../result.ts';
import { writeFileDurably } from '../store/durable-file.ts';
import { migratedTasksPath } from '../store/store-layout.ts';
import type { TaskDraft } from '../tasks/command.ts';
import { FINISHED_TASK_RETENTION_MS } from '../tasks/limits.ts';
import { operationsOf, userOf, versionOf } from './original-directory.ts';
import { type OriginalTask, taskOf } from './original-task.ts';
import { emptySurvey, type Fate, fateOf, type Survey, survey } from './survey.ts';

/**
 * Creates the tasks that wait in the log of the original xcron. Its log is in the same directory, because the node was
 * started with the old configuration. Each task has its old id as its key. So it is created once, even if several nodes
 * have a copy of that log.
 */
export interface TakingOverOptions {
  readonly node: Pick<SchedulerNode, 'readTask' | 'submit'>;
  readonly directory: string;
  readonly clock: Clock;
  /** Makes a task for this time of the JSON in which the original kept it. An error says why it is refused. */
  readonly draft: (text: string, format: string) => Result<TaskDraft, string>;
  readonly events: TakingOverEvents;
}

export interface TakingOver {
  /** Resolves when all is done, or given up. */
  readonly done: Promise<void>;
  stop(): Promise<void>;
}

export interface TakingOverEvents {
  /** The original still runs, as this process if that is known. Its tasks are taken over as soon as it has ended. */
  inUse(processId: number | null): void;
  takenOver(report: TakenOver): void;
  failed(why: string): void;
  /** This node was here before it could take over tasks. It does so if this file has `{}`. */
  leftAlone(list: string): void;
}

export interface TakenOver {
  readonly created: number;
  /** Another node, or an earlier start, created them. */
  readonly existing: number;
  /** Their time passed so long ago that nobody looked at them. */
  readonly old: number;
  readonly left: number;
  /** The first of those that were left. */
  readonly leftFirst: readonly LeftTask[];
  /** If this is not null, part of the log could not be read. */
  readonly damage: string | null;
  /** The file that says all this. The same log is read again only if `{}` is written there. */
  readonly list: string;
}

export interface LeftTask {
  readonly task_id: string;
  readonly due_at: string;
  readonly reason: string;
}

const ORIGINAL_TAG = 'original-xcron';
const LOOK_AGAIN_MS = 2_000;
const TRY_AGAIN_MS = 1_000;
const SLICE_MS = 10;
const AT_ONCE = 64;
const LEFT_KEPT = 1_000;

type Taken = Exclude<Fate, null | 'old'>;

const REASONS: Readonly<Record<Exclude<Taken, 'waits'>, string>> = {
  begun: 'the original had begun to call it',
  missed: 'its time had passed while the original ran',
};

/** Begins at once, and goes on in the background until all is done. */
export function takeOver(options: TakingOverOptions): TakingOver {
  const stopping = new AbortController();
  const done = run(options, stopping.signal).catch((error: unknown) => {
    if (!stopping.signal.aborted) options.events.failed(error instanceof Error ? error.message : String(error));
  });
  return {
    done,
    stop() {
      stopping.abort();
      return done;
    },
  };
}

async function run(options: TakingOverOptions, signal: AbortSignal): Promise<void> {
  const { directory, events } = options;
  const mark = migratedTasksPath(directory);
  if (!existsSync(mark)) return events.leftAlone(mark);
  for (let said = false; ; said = true) {
    const version = versionOf(directory);
    if (readFileSync(mark, 'utf8').includes(`"${version}"`)) return;
    const user = userOf(directory);
    const all = user === null ? await surveyed(directory, signal) : null;
    if (all !== null && version === versionOf(directory)) {
      const report = await takeAll(all, options, signal);
      writeFileDurably(mark, inWords(version, report));
      return events.takenOver(report);
    }
    if (!said) events.inUse(user);
    await pause(LOOK_AGAIN_MS, null, { signal });
  }
}

function inWords(version: string, { created, existing, old, left, leftFirst, damage }: TakenOver): string {
  const said = { log: version, created, existing, older_than_7_days: old, left, left_first: leftFirst, damage };
  return `${JSON.stringify(said, null, 2)}\n`;
}

async function surveyed(directory: string, signal: AbortSignal): Promise<Survey> {
  const all = emptySurvey();
  const giveTurn = givingTurns(SLICE_MS);
  for (const found of operationsOf(directory)) {
    survey(all, found);
    await giveTurn();
    signal.throwIfAborted();
  }
  return all;
}

/** Reads the log for a second time, because the tasks themselves were not kept. */
async function takeAll(all: Survey, options: TakingOverOptions, signal: AbortSignal): Promise<TakenOver> {
  const { directory, clock } = options;
  const giveTurn = givingTurns(SLICE_MS);
  const counts = { created: 0, existing: 0, old: 0, left: 0 };
  const leftFirst: LeftTask[] = [];
  const leave = ({ taskId, dueAtMs }: OriginalTask, reason: string): void => {
    counts.left += 1;
    if (leftFirst.length < LEFT_KEPT)
      leftFirst.push({ task_id: taskId, due_at: new Date(dueAtMs).toISOString(), reason });
  };
  const underWay = new Set<Promise<void>>();
  const take = async (task: OriginalTask, fate: Taken): Promise<void> => {
    const outcome = await create(task, fate, options, signal);
    if (typeof outcome === 'string') counts[outcome] += 1;
    else leave(task, outcome.refused);
  };
  for (const found of operationsOf(directory)) {
    await giveTurn();
    signal.throwIfAborted();
    const task = found.kind === 'damage' ? null : taskOf(found);
    const fate = task === null ? null : fateOf(task, all, clock.nowMs(), FINISHED_TASK_RETENTION_MS);
    if (task === null || fate === null) continue;
    all.states.delete(task.taskId);
    if (fate === 'old') counts.old += 1;
    else {
      const taking = take(task, fate).finally(() => underWay.delete(taking));
      underWay.add(taking);
      // A stop ends all of them at once, also those that nobody waits for yet.
      taking.catch(() => {});
      if (underWay.size >= AT_ONCE) await Promise.race(underWay);
    }
  }
  await Promise.all(underWay);
  return { ...counts, leftFirst, damage: all.damage, list: migratedTasksPath(directory) };
}

type Created = 'created' | 'existing' | { readonly refused: string };

/** Tries until there is a leader that answers. */
async function create(
  task: OriginalTask,
  fate: Taken,
  { node, clock, draft }: TakingOverOptions,
  signal: AbortSignal,
): Promise<Created> {
  const { taskId: key, dueAtMs, text } = task;
  for (;;) {
    const known = await node.readTask({ key });
    // If the log is read again, this node may have called the task meanwhile. Then nobody should create it anew.
    if (known.ok && known.value !== undefined) return 'existing';
    if (known.ok) {
      if (fate !== 'waits') return { refused: REASONS[fate] };
      // An instant in the past would be refused.
      const drafted = draft(text, String(Math.floor(Math.max(dueAtMs, clock.nowMs()) / 1_000)));
      if (!drafted.ok) return { refused: drafted.error };
      const outcome = await node.submit(
        {
          type: 'CreateTask',
          draft: { ...drafted.value, key, tags: [ORIGINAL_TAG] },
          // Another node may create the task at the same moment, and it may have been called before this one decides.
          idempotency: { key: `${ORIGINAL_TAG}-${key}`, fingerprint: key },
        },
        { by: ORIGINAL_TAG },
      );
      if (outcome.outcome === 'committed') return outcome.created ? 'created' : 'existing';
      if (outcome.outcome === 'refused') {
        const { code, message } = outcome.refusal;
        if (code === 'key_taken') return 'existing';
        // During an upgrade, tasks have no keys yet.
        if (code !== 'feature_level_too_low') return { refused: message };
      }
    }
    await pause(TRY_AGAIN_MS, null, { signal });
  }
}
