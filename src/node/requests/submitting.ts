import type { Clock } from '../../clock.ts';
import { invariant } from '../../invariant.ts';
import type { LogIndex } from '../../raft/types.ts';
import type { Projection } from '../../store/state/projection.ts';
import { isManualRunCommand } from '../../tasks/by-hand.ts';
import {
  type ChangeCommand,
  type Command,
  type CommandId,
  type CreateTask,
  commandResultKey,
  isCommandResultKey,
  type PutTask,
  type Refusal,
  type RunTask,
  refusal,
  type UpdateTask,
} from '../../tasks/command.ts';
import {
  type DecisionContext,
  decideChange,
  decideCreate,
  needsOpenRuns,
  reconstructTaskAtVersion,
} from '../../tasks/decide.ts';
import type { SchedulePlanner } from '../../tasks/due-times.ts';
import type { LogDecision, Precondition } from '../../tasks/entry.ts';
import { RUNS_LEVEL } from '../../tasks/entry-version.ts';
import type { CommandDone } from '../../tasks/event.ts';
import { resultVersionOf } from '../../tasks/evolve.ts';
import type { Execution } from '../../tasks/execution.ts';
import { planPut } from '../../tasks/put.ts';
import { accessScopeOf } from '../../tasks/reach.ts';
import { nextTaskId, type Task, type TaskId } from '../../tasks/task.ts';
import { rowOfTaskKey } from '../../tasks/task-key.ts';
import { type NamespacedKey, namespacedKeyOf, toNamespacedKey } from '../../tasks/whole-key.ts';
import type { OneOfMany, PutResult, SubmitOutcome, UnavailableReason, WriteCommand } from '../api.ts';
import { holderOf, keyTaken } from '../key-holder.ts';
import { DECISIONS_MAX, PAIR_CHARS_MAX, RETRY_AFTER_MS, SUBMIT_DEADLINE_MS } from '../limits.ts';
import type { Leadership } from '../log/leadership.ts';
import type { OnceDeposed, ProposeOutcome } from '../log/proposal-queue.ts';
import type { Replica } from '../log/replica.ts';

/**
 * Decides about the commands of clients, on the applied state. If the state has changed before a decision is applied,
 * it is made again (I5).
 */
interface SubmittingOptions {
  readonly projection: Projection;
  readonly replica: Replica;
  readonly planner: SchedulePlanner;
  readonly clock: Clock;
  readonly taskIdAt: (nowMs: number) => TaskId;
  /** The newest version of entries that every member can read. */
  readonly level: () => number;
  /**
   * Resolves to true when no node can send the task any more as it was before the change at `index` (I6), and to false
   * when this node cannot find that out any more. Without a task, it waits for all claims.
   */
  readonly untilSilent: (index: LogIndex, taskId: TaskId | null) => Promise<boolean>;
}

export class Submitting {
  readonly #options: SubmittingOptions;
  /** The last change of each task that is under way, by its id or by the key that is put. */
  readonly #changing = new Map<string, Promise<void>>();
  readonly #keyed: KeyedWrites;

  constructor(options: SubmittingOptions) {
    this.#options = options;
    this.#keyed = new KeyedWrites({
      ...options,
      contextOf: (by) => this.contextOf(by),
      create: (...about) => this.#create(...about),
      change: (...about) => this.#changeOnce(...about),
      refuse: (...about) => this.#refuseOrReplay(...about),
    });
  }

  /**
   * The result is kept for a while under `commandId`, so that a repeated command gets the same answer. Null if nobody
   * repeats it.
   */
  submit(command: Command, by: string, commandId: CommandId | null): Promise<SubmitOutcome> {
    return commandId === null ? this.#decide(command, by, null) : this.#submitOnce(command, by, commandId);
  }

  async #submitOnce(command: Command, by: string, commandId: CommandId): Promise<SubmitOutcome> {
    return (await this.#doneBefore(command, by, commandId)) ?? this.#decide(command, by, commandId);
  }

  async #doneBefore(command: Command, by: string, commandId: CommandId): Promise<SubmitOutcome | null> {
    const { projection } = this.#options;
    const record = await projection.readKey(commandResultKey(commandId));
    if (record === undefined) return null;
    const task = await projection.readTask(record.taskId);
    const unknown: SubmitOutcome = { outcome: 'unknown', taskId: record.taskId };
    if (task === undefined) return unknown;
    const version = resultVersionOf(record);
    const created = command.type === 'CreateTask' || (command.type === 'PutTask' && version === null);
    // An earlier leader committed it, and nobody may have waited for those who held claims then.
    const { replica, untilSilent } = this.#options;
    if (!created && silences(command) && !(await untilSilent(replica.appliedIndex, null))) return unknown;
    const change: ChangeCommand =
      'draft' in command ? { type: 'UpdateTask', taskId: task.taskId, version: null, changes: command.draft } : command;
    const made = reconstructTaskAtVersion(task, version ?? (created ? 1 : task.version), change, this.contextOf(by));
    if (command.type !== 'PutTask') return { outcome: 'committed', task: made, created };
    const result = created ? 'created' : 'changed';
    return { outcome: 'committed', task: made, created, put: { result, changed: [] } };
  }

  #decide(command: Command, by: string, commandId: CommandId | null): Promise<SubmitOutcome> {
    if (command.type === 'PutTask')
      return this.#inTurn(rowOfTaskKey(keyOfPut(command)), () => this.#keyed.put(command, by, commandId));
    if (command.type !== 'CreateTask') return this.#inTurn(command.taskId, () => this.#change(command, by, commandId));
    const key = namespacedKeyOf(command.draft);
    return key === null
      ? this.#create(command, this.contextOf(by), commandId)
      : this.#keyed.create(command, key, by, commandId);
  }

  contextOf(by: string): DecisionContext {
    const { clock, planner, projection, level } = this.#options;
    const { logTimeMs, limits } = projection.entities.meta();
    return { nowMs: clock.nowMs(), logTimeMs, planner, by, level: level(), limits };
  }

  /**
   * There are two promises from here to the answer. Each further one would cost a microtask and its garbage for every
   * new task.
   */
  #create(
    command: CreateTask,
    context: DecisionContext,
    commandId: CommandId | null,
    { former, scheduledRuns, again, asked }: Keyed = UNKEYED,
  ): Promise<SubmitOutcome> {
    const taskId = this.#options.taskIdAt(context.nowMs);
    const decided = decideCreate(command, taskId, context, former, scheduledRuns);
    if (!decided.ok) return this.#refuseOrReplay(command, decided.error);
    // With an id, anybody can ask again for the outcome, because every leader has it in its log.
    const onceDeposed = commandId === null ? 'follow' : 'doubt';
    return this.#propose(remembered(decided.value, commandId, { taskId }), () => {}, onceDeposed).then((outcome) => {
      if (outcome.kind !== 'not-applied') return this.#answer(outcome, taskId, true);
      if (commandId !== null && isOfCommand(outcome.failed))
        return this.#answerRepeated(asked ?? command, context.by, commandId);
      if (outcome.failed.type === 'task-key-is-free') return again();
      invariant(outcome.failed.type === 'key-is-free', 'I5', `a new task was refused for ${outcome.failed.type}`);
      return this.#replay(command);
    });
  }

  /**
   * A repeated request gets the same answer as the first one, even if it would be refused now because its instant has
   * passed.
   */
  async #refuseOrReplay(command: CreateTask, error: Refusal): Promise<SubmitOutcome> {
    if (command.idempotency !== null && (await this.#options.replica.readBarrier())) {
      if ((await this.#options.projection.readKey(command.idempotency.key)) !== undefined) return this.#replay(command);
    }
    return refusedFor(error);
  }

  async #isKnown({ idempotency = null }: RunTask): Promise<boolean> {
    return idempotency !== null && (await this.#options.projection.readKey(idempotency.key)) !== undefined;
  }

  async #replay({ idempotency = null }: Pick<RunTask, 'idempotency'>): Promise<SubmitOutcome> {
    const { projection } = this.#options;
    const record = idempotency === null ? undefined : await projection.readKey(idempotency.key);
    if (record === undefined) return unavailable('overloaded');
    if (record.fingerprint !== idempotency?.fingerprint) {
      return refusedFor(refusal('idempotency_key_reused', 'this Idempotency-Key came with another request before'));
    }
    const task = await projection.readTask(record.taskId);
    if (task === undefined)
      return refusedFor(refusal('task_not_found', `this key belongs to task ${record.taskId}, which is gone`));
    return { outcome: 'committed', task, created: false };
  }

  /**
   * Decides the changes of one task one after the other. If they were decided side by side, all but one would have to
   * be decided again.
   */
  async #inTurn(about: string, decide: () => Promise<SubmitOutcome>): Promise<SubmitOutcome> {
    const before = this.#changing.get(about) ?? Promise.resolve();
    const outcome = before.then(decide);
    const done = outcome.then(
      () => undefined,
      () => undefined,
    );
    this.#changing.set(about, done);
    try {
      return await outcome;
    } finally {
      if (this.#changing.get(about) === done) this.#changing.delete(about);
    }
  }

  async #change(command: ChangeCommand, by: string, commandId: CommandId | null): Promise<SubmitOutcome> {
    const { projection, replica } = this.#options;
    if (!(await replica.readBarrier())) return unavailable('no_leader');
    for (let decisions = 0; decisions < DECISIONS_MAX; decisions += 1) {
      const task = await projection.readTask(command.taskId);
      const outcome = await this.#changeOnce(command, task, by, commandId);
      if (outcome !== null) return outcome;
    }
    return unavailable('overloaded');
  }

  /** Resolves to null if the state has changed in the meantime, so that it has to be decided again. */
  async #changeOnce(
    command: ChangeCommand,
    task: Task | undefined,
    by: string,
    commandId: CommandId | null,
    asked: Command = command,
  ): Promise<SubmitOutcome | null> {
    const { projection, untilSilent } = this.#options;
    const { taskId } = command;
    if (command.type === 'RunTask' && (await this.#isKnown(command))) return this.#replay(command);
    const open = task === undefined ? [] : await this.#runsFor(command, task);
    const key = keyGiven(command, task);
    const holder = key === null ? null : await holderOf(projection, key);
    if (key !== null && holder?.isLiving === true) return refusedFor(keyTaken(key, holder));
    // The present time is used, and not that of the request, because changes of one task wait for each other.
    const context = this.contextOf(by);
    const decided = decideChange(command, task, open, context, holder?.taskId);
    if (!decided.ok) return refusedFor(decided.error);
    const version = (task?.version ?? 0) + (isManualRunCommand(command) ? 0 : 1);
    const withdraws = decided.value.events.some(({ type }) => type === 'ExecutionsWithdrawn');
    const result = context.level < RUNS_LEVEL ? { taskId } : { taskId, version };
    let silent: Promise<boolean> | null = null;
    let made: Task | undefined;
    const outcome = await this.#propose(remembered(decided.value, commandId, result), (index) => {
      // The task is read now, because others may change it while this change waits for senders.
      made = projection.entities.task(taskId);
      if (silences(command) && (withdraws || command.type !== 'SkipRun')) silent = untilSilent(index, taskId);
    });
    if ((await silent) === false) return { outcome: 'unknown', taskId };
    if (outcome.kind === 'applied') return committed(taskId, made, false);
    if (outcome.kind !== 'not-applied') return this.#answer(outcome, taskId, false);
    const { failed } = outcome;
    if (commandId !== null && isOfCommand(failed)) return this.#answerRepeated(asked, by, commandId);
    if (failed.type !== 'has-task-key') return null;
    const later = await holderOf(projection, failed.key);
    return later === null ? null : refusedFor(keyTaken(failed.key, later));
  }

  /** The executions that have to be known for a decision. */
  async #runsFor(command: ChangeCommand, { taskId, openRuns }: Task): Promise<readonly Execution[]> {
    const { projection } = this.#options;
    const runs = command.type === 'RetryRun' ? [command.run] : needsOpenRuns(command) ? openRuns : [];
    const executions = await Promise.all(runs.map((run) => projection.readExecution(taskId, run)));
    return executions.filter((execution) => execution !== undefined);
  }

  async #answerRepeated(command: Command, by: string, commandId: CommandId): Promise<SubmitOutcome> {
    return (await this.#doneBefore(command, by, commandId)) ?? { outcome: 'unknown', taskId: null };
  }

  /** Calls `applied` before the next entry is applied. A promise would resolve only after all entries of this turn. */
  #propose(
    pair: LogDecision,
    applied: (index: LogIndex) => void,
    onceDeposed: OnceDeposed = 'doubt',
  ): Promise<ProposeOutcome> {
    const { replica, clock } = this.#options;
    return new Promise((settle) => {
      // A timer each. One for all, with the deadlines in a Set, cost more in collections than it saved: 1.6 µs of V8's
      // own threads.
      const deadline = clock.setTimer(SUBMIT_DEADLINE_MS, () => settle({ kind: 'unknown' }));
      const settled = (outcome: ProposeOutcome): void => {
        deadline.cancel();
        if (outcome.kind === 'applied') applied(outcome.index);
        settle(outcome);
      };
      replica.propose(pair, settled, 'client', onceDeposed);
    });
  }

  #answer(
    outcome: Exclude<ProposeOutcome, { kind: 'not-applied' }>,
    taskId: TaskId,
    created: boolean,
  ): SubmitOutcome | Promise<SubmitOutcome> {
    switch (outcome.kind) {
      case 'refused':
        return notProposed(outcome.why);
      case 'unknown':
        return { outcome: 'unknown', taskId };
      default: {
        const { projection } = this.#options;
        const inMemory = projection.findMissing([{ kind: 'task', taskId }]).length === 0;
        return inMemory
          ? committed(taskId, projection.entities.task(taskId), created)
          : projection.readTask(taskId).then((task) => committed(taskId, task, created));
      }
    }
  }
}

/** The key that a command gives to the task, if the task does not have it yet. */
function keyGiven(command: ChangeCommand, task: Task | undefined): NamespacedKey | null {
  const key = command.type === 'UpdateTask' ? (command.changes.key ?? null) : null;
  return key === null || key === task?.definition.key ? null : toNamespacedKey(task?.definition.namespace, key);
}

const keyOfPut = ({ draft: { namespace, key } }: PutTask): NamespacedKey => toNamespacedKey(namespace, key);

/** Whether runs that were claimed before this command must not be sent any more. */
const silences = ({ type }: Command): boolean =>
  type === 'PauseTask' || type === 'UpdateTask' || type === 'PutTask' || type === 'CancelTask' || type === 'SkipRun';

/**
 * Adds the result of the command, so that both are applied or neither is. The first precondition is that the command
 * was not done before. Otherwise a repeated one would fail at a later one, such as the key that its task has taken.
 */
function remembered(
  pair: LogDecision,
  commandId: CommandId | null,
  result: Pick<CommandDone, 'taskId' | 'version'>,
): LogDecision {
  if (commandId === null) return pair;
  return {
    ...pair,
    requires: [{ type: 'key-is-free', key: commandResultKey(commandId) }, ...pair.requires],
    events: [...pair.events, { type: 'CommandDone', commandId, ...result }],
  };
}

const isOfCommand = (failed: Precondition): boolean => failed.type === 'key-is-free' && isCommandResultKey(failed.key);

interface KeyedWritesOptions {
  readonly projection: Projection;
  readonly replica: Pick<Replica, 'readBarrier'>;
  readonly contextOf: (by: string) => DecisionContext;
  readonly create: (
    command: CreateTask,
    context: DecisionContext,
    commandId: CommandId | null,
    keyed: Keyed,
  ) => Promise<SubmitOutcome>;
  /** Resolves to null if the task was changed in the meantime. */
  readonly change: (
    command: UpdateTask,
    task: Task,
    by: string,
    commandId: CommandId | null,
    asked: Command,
  ) => Promise<SubmitOutcome | null>;
  /** Refuses the creation, unless it is a repetition of one that was carried out. */
  readonly refuse: (command: CreateTask, refusal: Refusal) => Promise<SubmitOutcome>;
}

interface Keyed {
  /** The task that had the key last, and has finished. */
  readonly former: TaskId | null;
  /** How often a task with the same key and schedule has run that is not kept any more. */
  readonly scheduledRuns: number;
  /** Called if another task has taken the key. */
  readonly again: () => Promise<SubmitOutcome>;
  /** The request of the client, if the creation is only a part of it. */
  readonly asked: Command | null;
}

const giveUp = (): Promise<SubmitOutcome> => Promise.resolve(unavailable('overloaded'));
const UNKEYED: Keyed = { former: null, scheduledRuns: 0, again: giveUp, asked: null };

/**
 * Creations and puts of tasks with a key. Another request may take the key while the decision is on its way into the
 * log. Then the decision is not applied, and is made again.
 */
class KeyedWrites {
  readonly #options: KeyedWritesOptions;

  constructor(options: KeyedWritesOptions) {
    this.#options = options;
  }

  async create(
    command: CreateTask,
    key: NamespacedKey,
    by: string,
    commandId: CommandId | null,
    decisions = 1,
  ): Promise<SubmitOutcome> {
    const { projection, replica, contextOf, create, refuse } = this.#options;
    // A former leader might refuse the request because of a task that does not exist any more.
    if (!(await replica.readBarrier())) return unavailable('no_leader');
    const holder = await holderOf(projection, key);
    if (holder?.isLiving === true) return refuse(command, keyTaken(key, holder));
    const again = () => this.create(command, key, by, commandId, decisions + 1);
    const keyed = {
      former: holder?.taskId ?? null,
      scheduledRuns: 0,
      again: decisions < DECISIONS_MAX ? again : giveUp,
      asked: null,
    };
    return create(command, contextOf(by), commandId, keyed);
  }

  async put(command: PutTask, by: string, commandId: CommandId | null, decisions = 1): Promise<SubmitOutcome> {
    const { projection, replica, contextOf, create, change } = this.#options;
    if (!(await replica.readBarrier())) return unavailable('no_leader');
    const holder = await holderOf(projection, keyOfPut(command));
    const context = contextOf(by);
    const judged = planPut(command, holder?.task, context, holder?.past);
    if (!judged.ok) return refusedFor(judged.error);
    const again = decisions < DECISIONS_MAX ? () => this.put(command, by, commandId, decisions + 1) : giveUp;
    if (judged.value.kind === 'over') return unchanged(judged.value.task);
    if (holder?.task === undefined || judged.value.kind === 'create') {
      const creation: CreateTask = { type: 'CreateTask', draft: command.draft, idempotency: null };
      const { scheduledRuns = 0 } = judged.value.kind === 'create' ? judged.value : {};
      const keyed = { former: holder?.taskId ?? null, scheduledRuns, again, asked: command };
      return asPut(await create(creation, context, commandId, keyed), { result: 'created', changed: [] });
    }
    if (judged.value.kind === 'unchanged') return unchanged(holder.task);
    const { changes, changed } = judged.value;
    const update: UpdateTask = {
      type: 'UpdateTask',
      taskId: holder.taskId,
      version: null,
      changes,
      ...accessScopeOf(command),
    };
    const outcome = await change(update, holder.task, by, commandId, command);
    return outcome === null ? again() : asPut(outcome, { result: 'changed', changed });
  }
}

/** An outcome that already has a result keeps it: it comes from a second decision, or from an earlier request. */
const asPut = (outcome: SubmitOutcome, put: PutResult): SubmitOutcome =>
  outcome.outcome === 'committed' ? { put, ...outcome } : outcome;

interface SubmittingManyOptions {
  readonly projection: Projection;
  readonly replica: Replica;
  readonly leadership: Leadership;
  readonly submitting: Submitting;
  readonly taskIdAt: (nowMs: number) => TaskId;
  readonly group: number;
}

/**
 * Decides, as the leader, the tasks that another node has sent with one question.
 *
 * To keep a result for each of them would cost more than the rest of their creation (0016). So plain creations share
 * one. It is written before them, and names the id before the first of theirs, which follow each other. If the question
 * comes again after an election, each task is looked up by its id. A task that is not there was never created, because
 * a new leader has applied everything that an earlier one can have committed.
 */
export class SubmittingMany {
  readonly #options: SubmittingManyOptions;

  constructor(options: SubmittingManyOptions) {
    this.#options = options;
  }

  async submit(commands: readonly WriteCommand[], by: string, askId: CommandId): Promise<readonly OneOfMany[]> {
    const { projection, leadership } = this.#options;
    const { term } = leadership;
    const shared = await projection.readKey(commandResultKey(askId));
    // Another leader may have done it in the meantime.
    if (!leadership.mayDecide || leadership.term !== term) return commands.map(() => unavailable('no_leader'));
    const create = shared === undefined ? this.#creating(commands, by, askId) : this.#finding(shared.taskId);
    return Promise.all(
      commands.map(async (command, at) => {
        const created = isPlain(command) ? await create(command) : null;
        return (
          created ?? asOneOfMany(await this.#options.submitting.submit(command, by, `${askId}/${at}` as CommandId))
        );
      }),
    );
  }

  /** Ids follow each other only if all of them are taken in one go. */
  #creating(commands: readonly WriteCommand[], by: string, commandId: CommandId) {
    const { submitting, taskIdAt } = this.#options;
    const context = submitting.contextOf(by);
    if (commands.some(isPlain)) {
      const requires = [{ type: 'key-is-free', key: commandResultKey(commandId) }] as const;
      const taskId = taskIdAt(context.nowMs);
      void this.#propose({ requires, events: [{ type: 'CommandDone', commandId, taskId }], by });
    }
    return (command: CreateTask): Promise<OneOfMany> => this.#create(command, taskIdAt(context.nowMs), context);
  }

  async #create(command: CreateTask, taskId: TaskId, context: DecisionContext): Promise<OneOfMany> {
    const decided = decideCreate(command, taskId, context);
    if (!decided.ok) return { outcome: 'refused', refusal: decided.error };
    const outcome = await this.#propose(decided.value);
    if (outcome.kind === 'applied') return { outcome: 'committed', taskId, created: true };
    return outcome.kind === 'refused' ? notProposed(outcome.why) : { outcome: 'unknown', taskId: null };
  }

  /**
   * There is no deadline, and whoever asked has one of their own. A question must not count as answered while its tasks
   * can still be committed: its next copy would create them again.
   */
  #propose(pair: LogDecision): Promise<ProposeOutcome> {
    return new Promise((settle) => this.#options.replica.propose(pair, settle, 'client'));
  }

  #finding(before: TaskId) {
    const { projection, group } = this.#options;
    let last = before;
    return async (): Promise<OneOfMany | null> => {
      const taskId = nextTaskId(last, 0, group);
      last = taskId;
      const task = await projection.readTask(taskId);
      return task === undefined ? null : { outcome: 'committed', taskId, created: true };
    };
  }
}

/** Whether only a second copy of the question can keep the task from being created. */
const isPlain = (command: WriteCommand): command is CreateTask =>
  command.type === 'CreateTask' && command.idempotency === null && (command.draft.key ?? null) === null;

/** The outcomes of writes, as values. */

type NotCommitted = Exclude<SubmitOutcome, { readonly outcome: 'committed' }>;

export const unavailable = (reason: UnavailableReason): NotCommitted => ({
  outcome: 'unavailable',
  reason,
  retryAfterMs: RETRY_AFTER_MS,
});

export const refusedFor = (refusal: Refusal): NotCommitted => ({ outcome: 'refused', refusal });

const TOO_LARGE = refusal('task_too_large', `a change can have at most ${PAIR_CHARS_MAX} characters in the log`);

/** The outcome of a decision that the log did not take. */
const notProposed = (why: Extract<ProposeOutcome, { readonly kind: 'refused' }>['why']): NotCommitted =>
  why === 'too_large' ? refusedFor(TOO_LARGE) : unavailable(why);

function committed(taskId: TaskId, task: Task | undefined, created: boolean): SubmitOutcome {
  invariant(task !== undefined, 'I4', `task ${taskId} was written and is not there`);
  return { outcome: 'committed', task, created };
}

/** The outcome of a put that found nothing to change. */
export const unchanged = (task: Task): SubmitOutcome => ({
  outcome: 'committed',
  task,
  created: false,
  put: { result: 'unchanged', changed: [], ...(task.isOver === true ? { isOver: true } : {}) },
});

export function asOneOfMany(outcome: SubmitOutcome): OneOfMany {
  if (outcome.outcome !== 'committed') return outcome;
  const { task, ...rest } = outcome;
  return { ...rest, taskId: task.taskId };
}
