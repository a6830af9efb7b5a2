import type { Clock } from '../../clock.ts';
import type { RaftCore } from '../../raft/core.ts';
import { recentEntry } from '../../raft/raft-log.ts';
import type { Projection } from '../../store/state/projection.ts';
import { type Command, type CommandId, commandResultKey, type PutTask } from '../../tasks/command.ts';
import { type DecisionContext, reconstructTaskAtVersion } from '../../tasks/decide.ts';
import { decodeEntry } from '../../tasks/entry-text.ts';
import { RUNS_LEVEL } from '../../tasks/entry-version.ts';
import { resultVersionOf } from '../../tasks/evolve.ts';
import { applyFeatureGates } from '../../tasks/older-members.ts';
import type { TaskId } from '../../tasks/task.ts';
import type { Asked, OneOfMany, SubmitOutcome, UnavailableReason, WriteCommand } from '../api.ts';
import { ASK_TASKS_BYTES_MAX, ASK_TASKS_MAX, LEVEL_KNOWN_LOOK_MS, LEVEL_KNOWN_MAX_MS } from '../limits.ts';
import type { AskingLeader, ThroughLeader } from '../log/asking.ts';
import { bytesOfJson } from '../log/peer-notes.ts';
import type { Replica } from '../log/replica.ts';
import { asOneOfMany, refusedFor, type Submitting, type SubmittingMany, unavailable } from './submitting.ts';

/** Accepts the write of a client on any node, and has it decided by the leader. */
interface WritingOptions {
  readonly clock: Clock;
  readonly submitting: Submitting;
  readonly throughLeader: ThroughLeader;
  /** Returns null if this node is alone. Then nobody repeats a write, and its result does not have to be kept. */
  readonly nextCommandId: () => CommandId | null;
  /** Returns why writes are not accepted now, or null if they are. */
  readonly closed: () => UnavailableReason | null;
  /** The version of entries that all members can read. */
  readonly level: () => number;
  /** Returns the answer to a put that changes nothing, or null if it has to be decided. */
  readonly unchangedBy: (command: PutTask, by: string) => Promise<SubmitOutcome | null>;
  /** Returns what this node knows about a creation that nobody has answered, or null if that is nothing. */
  readonly withoutAnswer: (commandId: CommandId, command: WriteCommand, by: string) => Promise<SubmitOutcome | null>;
}

export class Writing {
  readonly #options: WritingOptions;

  constructor(options: WritingOptions) {
    this.#options = options;
  }

  write(wanted: Command, asked: Asked): Promise<SubmitOutcome> {
    const readable = applyFeatureGates(this.#options.level(), wanted);
    return readable.ok ? this.#writeNow(readable.value, asked) : this.#onceLevelIsKnown(wanted, asked);
  }

  /**
   * The first leader of a new cluster learns within a few heartbeats what its members can read. Until then, they seem
   * to run older versions.
   */
  async #onceLevelIsKnown(wanted: Command, asked: Asked): Promise<SubmitOutcome> {
    const { level, clock } = this.#options;
    for (const untilMs = clock.monotonicMs() + LEVEL_KNOWN_MAX_MS; ; ) {
      const readable = applyFeatureGates(level(), wanted);
      if (readable.ok) return this.#writeNow(readable.value, asked);
      if (clock.monotonicMs() >= untilMs) return refusedFor(readable.error);
      await new Promise<void>((looked) => clock.setTimer(LEVEL_KNOWN_LOOK_MS, looked));
    }
  }

  #writeNow(command: Command, asked: Asked): Promise<SubmitOutcome> {
    return command.type === 'PutTask' ? this.#put(command, asked) : this.#decide(command, asked);
  }

  async #put(command: PutTask, asked: Asked): Promise<SubmitOutcome> {
    return (await this.unchangedBy(command, asked)) ?? this.#decide(command, asked);
  }

  /**
   * Applications put their tasks at each start, and usually nothing has changed. Then a read is enough. Resolves to
   * null if the command has to be decided.
   */
  unchangedBy(command: Command, { by }: Asked): Promise<SubmitOutcome | null> {
    return command.type === 'PutTask' ? this.#options.unchangedBy(command, by) : Promise.resolve(null);
  }

  #decide(command: Command, { by, requestId }: Asked): Promise<SubmitOutcome> {
    const { submitting, nextCommandId, closed } = this.#options;
    const askId = requestId ?? nextCommandId();
    if (askId !== null) return this.#throughLeader(command, by, askId, (requestId ?? null) === null);
    const why = closed();
    return why === null ? submitting.submit(command, by, null) : Promise.resolve(unavailable(why));
  }

  async #throughLeader(command: Command, by: string, askId: CommandId, isOwnId: boolean): Promise<SubmitOutcome> {
    const { submitting, throughLeader, withoutAnswer } = this.#options;
    const isFollowed = command.type === 'CreateTask' && isOwnId;
    const outcome = await throughLeader.untilKnown<SubmitOutcome>({
      askId,
      ask: { type: 'submit', command, by },
      here: () => submitting.submit(command, by, askId),
      // Only other nodes need an id to ask again. A leader sees in its own log what became of its creations, and
      // keeping a result for each of them would cost more than the rest of the creation. That does not work for
      // changes, because nobody would know who may still send the old callback (I6).
      ...(isFollowed ? { hereFirst: () => submitting.submit(command, by, null) } : {}),
      read: (answer) => (answer.type === 'submitted' ? answer.outcome : null),
      unavailable,
      unknown: (last) => ({ outcome: 'unknown', taskId: last?.outcome === 'unknown' ? last.taskId : null }),
    });
    // If the outcome is not known, the client needs the id of the task to look it up.
    if (outcome.outcome !== 'unknown' || outcome.taskId !== null) return outcome;
    if ('taskId' in command) return { ...outcome, taskId: command.taskId };
    return (await withoutAnswer(askId, command, by)) ?? outcome;
  }
}

/**
 * Finds out what became of a creation that another node decided and did not answer. The leader had chosen the id of the
 * task. The entry is sent to this node before it is committed, and names both ids. Returns null if nothing is known
 * here.
 */
export async function creationWithoutAnswer(
  commandId: CommandId,
  { draft }: WriteCommand,
  context: DecisionContext,
  { projection, replica }: { readonly projection: Projection; readonly replica: Replica },
): Promise<SubmitOutcome | null> {
  const record = await projection.readKey(commandResultKey(commandId));
  if (record === undefined) {
    const taskId = namedInLog(commandId, replica);
    return taskId === null ? null : { outcome: 'unknown', taskId };
  }
  const task = await projection.readTask(record.taskId);
  // The change was committed. But only a leader knows whether a node may still send the task as it was before, so the
  // outcome is reported as unknown.
  if (task === undefined || resultVersionOf(record) !== null) return { outcome: 'unknown', taskId: record.taskId };
  // It was committed, and is applied here. Others may have changed the task since.
  const change = { type: 'UpdateTask', taskId: task.taskId, version: null, changes: draft } as const;
  return { outcome: 'committed', task: reconstructTaskAtVersion(task, 1, change, context), created: true };
}

/**
 * Searches the entries that are not applied yet. If they are not in memory any more, this node is far behind, and
 * nothing is found.
 */
function namedInLog(commandId: CommandId, { core, appliedIndex }: { core: Readonly<RaftCore>; appliedIndex: number }) {
  for (let index = core.log.lastIndex; index > appliedIndex; index -= 1) {
    const entry = recentEntry(core.log, index);
    if (entry === undefined) return null;
    if (entry.kind !== 'events' || !entry.data.includes(commandId)) continue;
    const decoded = decodeEntry(entry.data);
    const events = decoded.ok ? decoded.value.pairs.flatMap((pair) => pair.events) : [];
    const done = events.find((event) => event.type === 'CommandDone' && event.commandId === commandId);
    if (done?.type === 'CommandDone') return done.taskId satisfies TaskId;
  }
  return null;
}

interface WritingManyOptions {
  readonly asking: AskingLeader;
  readonly throughLeader: ThroughLeader;
  readonly writing: Writing;
  readonly submittingMany: SubmittingMany;
  readonly nextAskId: () => CommandId;
  /** The version of entries that all members can read. */
  readonly level: () => number;
}

/** Accepts many tasks of one request. If another node leads, they go there together. */
export class WritingMany {
  readonly #options: WritingManyOptions;

  constructor(options: WritingManyOptions) {
    this.#options = options;
  }

  async write(commands: readonly WriteCommand[], asked: Asked): Promise<readonly OneOfMany[]> {
    const { asking, writing, level } = this.#options;
    // A leader of an earlier version would not answer, and this node decides on its own if it leads.
    if (!asking.takesMany || level() < RUNS_LEVEL)
      return Promise.all(commands.map(async (command) => asOneOfMany(await writing.write(command, asked))));
    const unchanged = await Promise.all(commands.map((command) => writing.unchangedBy(command, asked)));
    const changing = commands.filter((_, at) => unchanged[at] === null);
    const parts = await Promise.all(partsOf(changing).map((part) => this.#throughLeader(part, asked.by)));
    const outcomes = parts.flat();
    return unchanged.map((known) => (known === null ? (outcomes.shift() ?? UNKNOWN) : asOneOfMany(known)));
  }

  async #throughLeader(commands: readonly WriteCommand[], by: string): Promise<readonly OneOfMany[]> {
    const { throughLeader, submittingMany, nextAskId } = this.#options;
    const askId = nextAskId();
    const { outcomes } = await throughLeader.untilKnown<Together>({
      askId,
      ask: { type: 'submit-many', commands, by },
      here: async () => together(await submittingMany.submit(commands, by, askId)),
      read: (answer) => (answer.type === 'submitted-many' ? together(answer.outcomes) : null),
      unavailable: (reason) => ({ outcome: 'unavailable', reason, outcomes: commands.map(() => unavailable(reason)) }),
      // Tasks that were refused the last time may have been created since.
      unknown: (doubt) => ({
        outcome: 'unknown',
        outcomes: commands.map((_, at) => {
          const last = doubt?.outcomes[at];
          return last?.outcome === 'committed' ? last : UNKNOWN;
        }),
      }),
    });
    return outcomes;
  }
}

const UNKNOWN = { outcome: 'unknown', taskId: null } as const;

interface Together {
  readonly outcome: 'known' | 'unavailable' | 'unknown';
  readonly reason?: UnavailableReason;
  readonly outcomes: readonly OneOfMany[];
}

/** Whether the next leader has to be asked again. It finds what was done. */
function together(outcomes: readonly OneOfMany[]): Together {
  const lacksLeader = (one: OneOfMany): boolean => one.outcome === 'unavailable' && one.reason === 'no_leader';
  if (outcomes.every(lacksLeader)) return { outcome: 'unavailable', reason: 'no_leader', outcomes };
  const isOpen = outcomes.some((one) => one.outcome === 'unknown' || lacksLeader(one));
  return { outcome: isOpen ? 'unknown' : 'known', outcomes };
}

/** Cuts them so that each part fits a message, and does not hold up what is urgent. */
function partsOf(commands: readonly WriteCommand[]): readonly (readonly WriteCommand[])[] {
  if (commands.length === 0) return [];
  const isSmall = commands.length <= ASK_TASKS_MAX && bytesOfJson(commands) <= ASK_TASKS_BYTES_MAX;
  if (isSmall || commands.length === 1) return [commands];
  const middle = commands.length >> 1;
  return [...partsOf(commands.slice(0, middle)), ...partsOf(commands.slice(middle))];
}
