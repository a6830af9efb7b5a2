import { givingTurns } from '../../clock.ts';
import type { Configuration, Entry, LogIndex, Term } from '../../raft/types.ts';
import type { Projection } from '../../store/state/projection.ts';
import { NewerDataError } from '../../store/store-format.ts';
import { EMPTY_META, type StateMeta } from '../../tasks/entities.ts';
import { applyEntry, type EntryContent, entityRefsOf, type LogDecision } from '../../tasks/entry.ts';
import { decodeEntry } from '../../tasks/entry-text.ts';
import { ENTRY_VERSION } from '../../tasks/entry-version.ts';
import type { TaskCreated } from '../../tasks/event.ts';
import { applyTaskCommand } from '../../tasks/evolve.ts';
import { hasOpenAttempt } from '../../tasks/execution.ts';
import { isLaterTaskId, type Task, type TaskId } from '../../tasks/task.ts';
import { assignTaskKey } from '../../tasks/task-key.ts';
import { namespacedKeyOf } from '../../tasks/whole-key.ts';
import { holderOf } from '../key-holder.ts';
import { APPLY_SLICE_MS } from '../limits.ts';
import { creationsIn } from './rescue-creation.ts';
import type { RescuedEntry } from './rescued-log.ts';
import type { BrokenTask, RescuedState, RescuedTask } from './rescued-state.ts';

export interface NamedTask {
  readonly taskId: TaskId;
  readonly name: string | null;
}

export interface DoubtfulTask extends NamedTask {
  /**
   * `change`: something that is lost may have changed or deleted it. `creation`: the entry that created it is damaged,
   * so any of its text may be wrong, even its id.
   */
  readonly doubt: 'change' | 'creation';
  /** The fields that are certainly damaged. They have their default value now. */
  readonly wrong: readonly string[];
}

export interface EntryRange {
  readonly from: LogIndex;
  /** Null if nobody can tell whether any entries followed. */
  readonly through: LogIndex | null;
}

export interface Folded {
  /** The last entry of the log that was found. */
  readonly index: LogIndex;
  readonly term: Term;
  readonly configuration: Configuration | null;
  /** Entries that are lost, and whose changes are in no copy of the state either. Nobody knows what they were about. */
  readonly lostEntries: readonly EntryRange[];
  /** Tasks that existed, but of which too little is left. */
  readonly missing: readonly NamedTask[];
  /** How many tasks are missing at most, with those of which nothing is left. Null if nobody knows. */
  readonly missingAtMost: number | null;
  /** Tasks that were saved but paused. */
  readonly doubtful: readonly DoubtfulTask[];
  /** Whether limits, tokens, and a pause of all scheduling are certainly as they were. */
  readonly hasSettings: boolean;
}

/**
 * Rebuilds the state from what is left: a whole copy, the entries after it, and, where entries are missing, later
 * copies, even if they are damaged themselves. At first everything counts as lost. Only a whole copy, or a log that
 * begins with the first entry, shows that nothing is missing.
 */
interface RescueFold {
  begin(copy: RescuedState): Promise<void>;
  /** Adds a later copy that is only partly intact. It is needed only if an entry before it is missing. */
  layOver(copy: RescuedState): Promise<void>;
  take(found: RescuedEntry): Promise<void>;
  finish(): Promise<Folded>;
}

type Doubt = Pick<DoubtfulTask, 'doubt' | 'wrong'>;

const TASKS_PER_PAGE = 250;
const RESCUE = 'xcron store rescue';
/** More than any task keeps. */
const RUNS_MAX = 100_000;

export function createRescueFold(projection: Projection): RescueFold {
  const { entities } = projection;
  const othersTurn = givingTurns(APPLY_SLICE_MS);
  let end: Pick<Folded, 'index' | 'term' | 'configuration'> = { index: 0, term: 0, configuration: null };
  let isBegun = false;
  /** True as long as nothing is missing. A task that is not found then did not exist. */
  let isExact = false;
  let lostEntries: EntryRange[] = [{ from: 1, through: null }];
  /** The tasks that are not whole in the last copy that was laid over: how many, and those that it still names. */
  let broken: ReadonlyMap<TaskId, BrokenTask> = new Map();
  let brokenCount: number | null = 0;
  let hasSettings = false;
  const removed = new Set<TaskId>();
  const met = new Map<TaskId, NamedTask>();
  const doubtful = new Map<TaskId, Doubt>();
  const meet = (task: NamedTask): void => {
    if (task.name !== null || !met.has(task.taskId)) met.set(task.taskId, task);
  };
  const doubtChange = (taskId: TaskId): void => {
    if (!doubtful.has(taskId)) doubtful.set(taskId, { doubt: 'change', wrong: [] });
  };

  /** Everything up to here is known. */
  function beginExactly(): void {
    isExact = true;
    hasSettings = true;
    lostEntries = [];
  }

  /** Entries are counted from the beginning, because the rescued state starts a new log. */
  async function step(): Promise<void> {
    projection.markApplied(projection.appliedIndex + 1);
    await projection.waitForCapacity();
    await othersTurn();
  }

  async function putKeys({ keys }: RescuedState): Promise<void> {
    for (const record of keys()) {
      entities.putKey(record);
      await othersTurn();
    }
  }

  function standAt({ index, lastIncluded }: RescuedState): void {
    if (index >= end.index) end = { ...end, ...lastIncluded, index };
  }

  async function apply(entry: Entry): Promise<void> {
    end = { ...end, index: entry.index, term: entry.term };
    if (entry.kind === 'configuration') end = { ...end, configuration: JSON.parse(entry.data) as Configuration };
    if (entry.kind !== 'events') return;
    const decoded = decodeEntry(entry.data);
    if (!decoded.ok) throw new NewerDataError(`entry ${entry.index} is ${decoded.error}`);
    await load(decoded.value);
    for (const pair of decoded.value.pairs) await applyPair(decoded.value, pair);
    await step();
    if (!isExact) for (const taskId of mentionedIn(entry.data)) meet({ taskId, name: null });
  }

  async function load(content: EntryContent): Promise<void> {
    const needs = entityRefsOf(content);
    while (projection.findMissing(needs).length > 0) await projection.load(projection.findMissing(needs));
  }

  /**
   * Where something is missing, a precondition can fail that held, or the events need something that is lost. The entry
   * is undamaged, so what it creates is saved, and the other tasks are in doubt.
   */
  async function applyPair(
    { v, atMs }: { readonly v: number; readonly atMs: number },
    pair: LogDecision,
  ): Promise<void> {
    for (const event of pair.events) if (event.type === 'TaskRemoved') removed.add(event.taskId);
    try {
      const [result] = applyEntry(entities, { v, atMs, pairs: [pair] });
      if (isExact || result?.applied !== false) return;
      // A repeated request with an Idempotency-Key is refused in this way, and rightly.
      if (result.failed.type === 'key-is-free') {
        for (const event of pair.events) if (event.type === 'TaskCreated') removed.add(event.taskId);
        return;
      }
    } catch {
      isExact = false;
    }
    for (const event of pair.events) {
      if (event.type === 'TaskCreated') await create(event, { doubt: 'change', wrong: [] });
      else if (COMMANDS.has(event.type) && 'taskId' in event) doubtChange(event.taskId);
    }
  }

  async function create(created: TaskCreated, why: Doubt): Promise<void> {
    const { taskId } = created;
    await projection.load([{ kind: 'task', taskId }]);
    if (entities.task(taskId) !== undefined) return;
    const { lastTaskId: last, logTimeMs: atMs } = entities.meta();
    applyEntry(entities, { v: ENTRY_VERSION, atMs, pairs: [{ requires: [], events: [created], by: RESCUE }] });
    // A damaged id may be higher than all later ones.
    const isLast = why.doubt !== 'creation' && isLaterTaskId(taskId, last);
    entities.putMeta({ ...entities.meta(), lastTaskId: isLast ? taskId : last });
    doubtful.set(taskId, why);
  }

  /** Uses the creations in a damaged entry as far as they can be read. The rest only tells which tasks it was about. */
  async function takeDamaged(text: string): Promise<void> {
    for (const { created, wrong } of creationsIn(text)) await create(created, { doubt: 'creation', wrong });
    await step();
    const isCommand = COMMAND.test(text);
    for (const taskId of mentionedIn(text)) {
      meet({ taskId, name: null });
      if (isCommand) doubtChange(taskId);
    }
  }

  /** Only says which tasks there were. They may have been deleted long ago. */
  async function takeLeftover(entry: Entry): Promise<void> {
    const decoded = entry.kind === 'events' ? decodeEntry(entry.data) : undefined;
    if (decoded?.ok !== true) return;
    isExact = false;
    await load(decoded.value);
    for (const pair of decoded.value.pairs) {
      const [event] = pair.events;
      if (event?.type === 'TaskCreated') await create(event, { doubt: 'change', wrong: [] });
      else if (event !== undefined && COMMANDS.has(event.type)) await applyPair(decoded.value, pair);
    }
    await step();
  }

  async function put({ task, executions }: RescuedTask): Promise<void> {
    const before = await projection.readTask(task.taskId);
    const isOpen = (run: number): boolean => executions.some((one) => one.run === run && one.endedAtMs === null);
    const openRuns = task.openRuns.filter(isOpen);
    for (const run of before?.openRuns ?? []) if (!openRuns.includes(run)) entities.removeExecution(task.taskId, run);
    for (const one of executions) if (one.endedAtMs !== null || openRuns.includes(one.run)) entities.putExecution(one);
    // A task that runs once has lost its only due time together with its execution, so it is due again.
    const isDueAgain = task.state === 'scheduled' && task.nextAtMs === null && openRuns.length === 0;
    entities.putTask({ ...task, openRuns, nextAtMs: isDueAgain ? task.lastScheduledAtMs : task.nextAtMs });
  }

  async function drop(taskId: TaskId): Promise<void> {
    for (const { run } of await projection.listExecutions(taskId, null, RUNS_MAX))
      entities.removeExecution(taskId, run);
    entities.removeTask(taskId);
    doubtful.delete(taskId);
    removed.add(taskId);
  }

  async function* heldTasks(): AsyncGenerator<Task> {
    for (let after: TaskId | null = null; ; ) {
      const page: readonly Task[] = await projection.listTasks({}, after, TASKS_PER_PAGE);
      yield* page;
      after = page.at(-1)?.taskId ?? null;
      if (after === null) return;
    }
  }

  /**
   * The owner of a key may be lost, or it may be older than another task with that key. The newest task gets the key,
   * and an older one that is not finished loses it.
   */
  async function giveKeys(): Promise<void> {
    for await (const task of heldTasks()) {
      const key = namespacedKeyOf(task.definition);
      if (key === null) continue;
      const holder = (await holderOf(projection, key))?.task ?? task;
      const [older, newer] = isLaterTaskId(holder.taskId, task.taskId) ? [task, holder] : [holder, task];
      if (older !== newer && older.finishedAtMs === null) {
        const { key: _, ...definition } = older.definition;
        entities.putTask({ ...older, definition });
      }
      assignTaskKey(entities, key, newer.taskId);
      await step();
    }
  }

  return {
    async begin(copy) {
      for (const tasks of copy.tasks()) {
        for (const { task, executions } of tasks) {
          entities.putTask(task);
          for (const execution of executions) entities.putExecution(execution);
        }
        await step();
      }
      await putKeys(copy);
      entities.putMeta(copy.meta ?? EMPTY_META);
      await step();
      standAt(copy);
      isBegun = true;
      beginExactly();
    },
    async layOver(copy) {
      if (isExact) return;
      isBegun = true;
      broken = new Map((await copy.broken()).map((task) => [task.taskId, task]));
      for (const { taskId, name } of broken.values()) meet({ taskId, name });
      for await (const { taskId, state } of heldTasks()) {
        if (copy.has(taskId) || broken.get(taskId)?.state === state) continue;
        // It was deleted, or its id was damaged and there never was such a task.
        if (copy.isComplete && !broken.has(taskId)) await drop(taskId);
        else doubtChange(taskId);
      }
      let meta = mergedMeta(entities.meta(), copy.meta);
      let whole = 0;
      for (const tasks of copy.tasks()) {
        for (const rescued of tasks) {
          await put(rescued);
          meta = withTask(meta, rescued);
        }
        whole += tasks.length;
        await step();
      }
      await putKeys(copy);
      entities.putMeta(meta);
      await step();
      standAt(copy);
      hasSettings = copy.isComplete;
      if (copy.isComplete) brokenCount = 0;
      else brokenCount = copy.taskCount === null || copy.taskCount < whole ? null : copy.taskCount - whole;
      // This copy contains what the lost entries did, unless nothing is left of it.
      if (whole > 0 || brokenCount !== null) lostEntries = [];
    },
    async take(found) {
      if (found.kind === 'leftover') return takeLeftover(found.entry);
      if (!isBegun) {
        lostEntries = [];
        // Nothing was there before the first entry.
        if (found.kind !== 'missing') beginExactly();
      }
      isBegun = true;
      if (found.kind === 'whole') return apply(found.entry);
      isExact = false;
      if (found.kind === 'damaged') await takeDamaged(found.text);
      const range = found.kind === 'damaged' ? { from: found.index, through: found.index } : found;
      const before = lostEntries.at(-1);
      const isNext = before?.through === range.from - 1;
      lostEntries.splice(isNext ? -1 : lostEntries.length, 1, {
        from: isNext ? before.from : range.from,
        through: range.through,
      });
      end = { ...end, index: range.through };
    },
    async finish() {
      if (!isExact) await giveKeys();
      const missing: NamedTask[] = [];
      for (const task of met.values())
        if (!removed.has(task.taskId) && (await projection.readTask(task.taskId)) === undefined) missing.push(task);
      let mended = 0;
      for (const taskId of broken.keys()) if ((await projection.readTask(taskId)) !== undefined) mended += 1;
      const missingAtMost = brokenCount === null ? null : Math.max(missing.length, brokenCount - mended);
      const paused: DoubtfulTask[] = [];
      for (const [taskId, why] of doubtful) {
        const task = await projection.readTask(taskId);
        if (task === undefined || task.finishedAtMs !== null) continue;
        paused.push({ taskId, name: task.definition.name, ...why });
        if (task.state !== 'scheduled') continue;
        const atMs = entities.meta().logTimeMs;
        entities.putTask(applyTaskCommand(task, 'PAUSE', { type: 'TaskPaused', by: RESCUE, atMs }));
      }
      // If the log went further than this, continue with its numbers, so that entry numbers which people have noted
      // stay comparable.
      projection.markApplied(Math.max(projection.appliedIndex + 1, end.index));
      await projection.flush();
      return { ...end, lostEntries, missing, missingAtMost, doubtful: paused, hasSettings };
    },
  };
}

function mentionedIn(text: string): ReadonlySet<TaskId> {
  return new Set([...text.matchAll(/"taskId":"(\d{1,19})"/g)].map(([, id]) => id as TaskId));
}

/** The changes that an owner can make to a task. */
const COMMANDS: ReadonlySet<string> = new Set(['TaskUpdated', 'TaskPaused', 'TaskResumed', 'TaskCancelled']);
const COMMAND = new RegExp(`"(?:${[...COMMANDS].join('|')})"`);

/**
 * The copy is later, but its text may be damaged. So values that only grow are taken from rows that are intact
 * (`withTask`).
 */
const mergedMeta = (before: StateMeta, copy: StateMeta | null): StateMeta => ({
  ...(copy ?? before),
  nodes: { ...before.nodes, ...copy?.nodes },
  lastTaskId: before.lastTaskId,
  logTimeMs: before.logTimeMs,
});

function withTask(meta: StateMeta, { task, executions }: RescuedTask): StateMeta {
  const { taskId, updatedAtMs } = task;
  const nodes = { ...meta.nodes };
  // A later start of the node must not take one of these claims for its own.
  for (const execution of executions) {
    const held = hasOpenAttempt(execution) ? execution.attempts.at(-1) : undefined;
    const { nodeId, incarnation, instance } = held ?? {};
    if (nodeId === undefined || incarnation === undefined) continue;
    const known = nodes[nodeId] ?? { instance: instance ?? '', incarnation: 0, startedAtMs: updatedAtMs };
    nodes[nodeId] = { ...known, incarnation: Math.max(known.incarnation, incarnation) };
  }
  return {
    ...meta,
    nodes,
    lastTaskId: isLaterTaskId(taskId, meta.lastTaskId) ? taskId : meta.lastTaskId,
    logTimeMs: Math.max(meta.logTimeMs, updatedAtMs, ...executions.map(({ createdAtMs }) => createdAtMs)),
  };
}
