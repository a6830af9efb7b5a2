import { memberIdOf } from '../../../src/raft/quorum.ts';
import type { Configuration, Entry, LogIndex, MemberId } from '../../../src/raft/types.ts';
import type { ClusterRecord } from '../../../src/tasks/cluster/cluster-history.ts';
import type { IdempotencyRecord } from '../../../src/tasks/entities.ts';
import type { TaskEvent } from '../../../src/tasks/evolve/event.ts';
import type { Execution } from '../../../src/tasks/execution.ts';
import { listLedgerPageKeys } from '../../../src/tasks/ledger/ledger.ts';
import { type ApplyResult, applyEntry, type EntryContent } from '../../../src/tasks/log/entry.ts';
import { decodeEntry } from '../../../src/tasks/log/entry-codec.ts';
import type { Task, TaskId } from '../../../src/tasks/task.ts';
import { deepFreeze } from '../../support/deep-freeze.ts';
import { assertRule } from '../checks/rule.ts';
import { openMemoryProjection } from '../memory/memory-projection.ts';

/** Receives everything that the cluster commits. */
interface CommitListener {
  onEvent(event: TaskEvent, atMs: number, by: string): void;
  /** Called when a decision with this request name is applied, before its events. */
  onDecision(by: string): void;
  /** Called after the events of an entry, also with its rejected decisions. */
  onEntry?(entry: Entry, content: EntryContent, results: readonly ApplyResult[]): void;
}

/**
 * The reference state, built from the committed log. Each entry is applied once, when the first node applies it. This
 * yields the state that every node must have at that index, and all events in order for the checkers.
 */
export class CommittedTasks {
  readonly #state = openMemoryProjection({ freeze: deepFreeze });
  readonly #entries: Entry[] = [];
  readonly #taskIds = new Set<TaskId>();
  readonly #hashes = new Map<LogIndex, string>();
  readonly #listener: CommitListener;
  /** The version of the newest entry with events. */
  entryVersion = 0;
  /** The voters of the last configuration, and those of all configurations. */
  voters: readonly MemberId[] = [];
  readonly everVoters = new Set<MemberId>();

  constructor(listener: CommitListener) {
    this.#listener = listener;
  }

  get index(): LogIndex {
    return this.#entries.length;
  }
  /** The term of the last entry. */
  get term(): number {
    return this.#entries.at(-1)?.term ?? 0;
  }
  /** A member that a joint configuration is removing does not count. */
  isMember(member: MemberId): boolean {
    const entry = this.#entries.findLast(({ kind }) => kind === 'configuration');
    return entry !== undefined && JSON.parse(entry.data).members.map(memberIdOf).includes(member);
  }
  get logTimeMs(): number {
    return this.#state.entities.meta().logTimeMs;
  }
  get history(): readonly ClusterRecord[] {
    return this.#state.entities.meta().history ?? [];
  }
  task(taskId: TaskId): Task | undefined {
    return this.#state.entities.task(taskId);
  }
  /** The tasks that have not finished. */
  liveTaskIds(): readonly TaskId[] {
    return [...this.#taskIds].filter((taskId) => this.task(taskId)?.finishedAtMs === null);
  }
  execution(taskId: TaskId, run: number): Execution | undefined {
    return this.#state.entities.execution(taskId, run);
  }

  ledgerPages(task: Task): readonly IdempotencyRecord[] {
    return [...listLedgerPageKeys(task)].flatMap((key) => this.#state.entities.key(key) ?? []);
  }

  /** Called when a node applies an entry. */
  applied(by: string, index: LogIndex, entry: Entry): void {
    const known = this.#entries[index - 1];
    if (known !== undefined) {
      assertRule(
        known.term === entry.term && known.data === entry.data,
        'State Machine Safety',
        () => `${by} applies another entry ${index} than was applied elsewhere`,
      );
      return;
    }
    assertRule(
      index === this.index + 1,
      'State Machine Safety',
      () => `${by} applies ${index} before ${this.index + 1}`,
    );
    this.#entries.push(entry);
    if (entry.kind === 'events') this.#fold(entry);
    if (entry.kind === 'configuration') this.#recordVoters(JSON.parse(entry.data));
    this.#state.markApplied(index);
  }

  #recordVoters({ members }: Configuration): void {
    this.voters = members.filter(({ kind }) => kind === 'voter').map(memberIdOf);
    for (const voter of this.voters) this.everVoters.add(voter);
  }

  #fold(entry: Entry): void {
    const decoded = decodeEntry(entry.data);
    assertRule(decoded.ok, 'State Machine Safety', () => `entry ${entry.index} cannot be read`);
    const { pairs, atMs, v } = decoded.value;
    this.entryVersion = v;
    const results = applyEntry(this.#state.entities, deepFreeze(decoded.value));
    for (const [at, { events, by }] of pairs.entries()) {
      if (results[at]?.applied !== true) continue;
      this.#listener.onDecision(by);
      for (const event of events) {
        if (event.type === 'TaskCreated') this.#taskIds.add(event.taskId);
        this.#listener.onEvent(event, atMs, by);
      }
    }
    this.#listener.onEntry?.(entry, decoded.value, results);
  }

  /** Records the reference hash that every node must have at this index. Must be called between entries. */
  async hash(): Promise<void> {
    const { index, hash } = await this.#state.stateHash();
    this.checkHash('the fold of the log', index, hash);
  }

  checkHash(by: string, index: LogIndex, hash: string): void {
    const known = this.#hashes.get(index);
    assertRule(
      known === undefined || known === hash,
      'State Machine Safety',
      () => `${by} has another state at ${index}`,
    );
    this.#hashes.set(index, hash);
  }
}
