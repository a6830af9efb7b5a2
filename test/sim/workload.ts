import { isChangingMembers } from '../../src/raft/core.ts';
import type { MembershipChange } from '../../src/raft/ports.ts';
import { type LogIndex, type Member, type NodeId, SENDER_NODE } from '../../src/raft/types.ts';
import type { Host } from '../../src/sim/host.ts';
import { createRandom, type Random } from '../../src/sim/random.ts';
import type { World } from '../../src/sim/world.ts';
import type { RaftHistory } from './checks/history.ts';
import { assertRule } from './checks/rule.ts';
import { formatCommand, TaskHistories } from './checks/task-histories.ts';

const LARGE_ENTRY_CHARS = 140_000;
/** Each task receives about this many commands. */
const COMMANDS_PER_TASK = 8;
const CONCURRENT_TASKS = 3;

/** Simulates clients and an operator, and checks the responses that they receive. */
export class Workload {
  readonly counts = {
    proposed: 0,
    committed: 0,
    refused: 0,
    reads: 0,
    readsAnswered: 0,
    changes: 0,
    changesDone: 0,
    transfers: 0,
    histories: 0,
  };
  readonly #world: World;
  readonly #stateHash: RaftHistory['stateHash'];
  readonly #random: Random;
  readonly #meanIntervalMs: number;
  readonly #readShare: number;
  /** The share of entries that fill half a message, so that one append does not reach the end of the log. */
  readonly #largeEntryShare: number;
  readonly #membership: boolean;
  readonly #transfers: boolean;
  /** The highest index that any client has seen. Later reads must return at least this index. */
  #highestSeenIndex = 0;
  #nextCommand = 0;
  #stopped = false;
  readonly #refused = new Set<string>();
  readonly #applied = new Set<string>();
  readonly #histories = new TaskHistories();
  readonly #taskRandom: Random;

  constructor(world: World, { stateHash }: RaftHistory, seed: number) {
    this.#world = world;
    this.#stateHash = stateHash;
    this.#random = createRandom(seed, 'workload');
    this.#taskRandom = createRandom(seed, 'tasks');
    this.#meanIntervalMs = this.#random.between(3, 40);
    this.#readShare = this.#random.pick([0.2, 0.3, 0.6]);
    this.#largeEntryShare = this.#random.pick([0, 0, 0.1, 0.4]);
    this.#membership = this.#random.chance(0.6);
    this.#transfers = this.#random.chance(0.4);
    this.#scheduleRequest();
    this.#scheduleOperation();
  }

  stop(): void {
    this.#stopped = true;
  }

  #scheduleRequest(): void {
    this.#world.queue.after(this.#remainingPauseMs - Math.log(1 - this.#random.next()) * this.#meanIntervalMs, () => {
      if (this.#stopped) return;
      this.#sendRequest();
      this.#scheduleRequest();
    });
  }

  get #remainingPauseMs(): number {
    return Math.max(0, this.#world.clientsIdleUntilMs - this.#world.queue.nowMs);
  }

  #sendRequest(): void {
    const host = this.#pickHost();
    if (host === null) return;
    if (this.#random.chance(this.#readShare)) this.read(host);
    else for (let count = 1 + this.#random.below(4); count > 0; count -= 1) this.propose(host);
  }

  #pickHost(): Host | null {
    const { leader, hosts } = this.#world;
    // A deposed leader that does not know it yet gets requests just as often.
    const leaders = hosts.filter((host) => host.process?.core.role.value === 'leader');
    if (leaders.length > 1) return this.#random.pick(leaders);
    if (leader !== null && this.#random.chance(0.8)) return leader;
    const running = hosts.filter(({ process }) => process !== null);
    return running.length === 0 ? null : this.#random.pick(running);
  }

  propose(host: Host, onDone: (committed: boolean) => void = () => {}): void {
    this.#nextCommand += 1;
    const isLarge = this.#random.chance(this.#largeEntryShare);
    const task = this.#pickTask();
    const call = this.#taskRandom.pick(['create', 'create', 'cancel'] as const);
    const command = formatCommand(task, call, this.#nextCommand);
    const data = isLarge ? command.padEnd(LARGE_ENTRY_CHARS) : command;
    this.counts.proposed += 1;
    const recorded = this.#histories.recordCall(task, call);
    host.process?.propose(data, (outcome) => {
      if (outcome.kind === 'committed') {
        this.#histories.recordResponse(recorded, task, outcome.index);
        this.counts.committed += 1;
        assertRule(
          outcome.data === data,
          'Acknowledged Is Committed',
          () => `${data} is acknowledged at ${outcome.index}, where ${outcome.data} stands`,
        );
        this.#highestSeenIndex = Math.max(this.#highestSeenIndex, outcome.index);
      } else {
        this.counts.refused += 1;
        this.#histories.recordRejection(recorded);
        this.#refused.add(data);
        assertRule(!this.#applied.has(data), 'Acknowledged Is Committed', () => `${data} is refused, and was applied`);
      }
      onDone(outcome.kind === 'committed');
    });
  }

  #pickTask(): string {
    const newest = Math.floor(this.#nextCommand / COMMANDS_PER_TASK);
    return `t${Math.max(0, newest - this.#taskRandom.below(CONCURRENT_TASKS))}`;
  }

  /** Checks the recorded histories for linearizability. Call it after all clients have stopped. */
  checkHistories(): void {
    this.counts.histories = this.#histories.check();
  }

  applied(index: LogIndex, data: string): void {
    this.#histories.recordApplied(index, data);
    this.#applied.add(data);
    assertRule(!this.#refused.has(data), 'Acknowledged Is Committed', () => `${data} is applied, and was refused`);
  }

  read(host: Host, onDone: (isServed: boolean) => void = () => {}): void {
    this.counts.reads += 1;
    const atLeast = this.#highestSeenIndex;
    const task = this.#pickTask();
    const recorded = this.#histories.recordCall(task, 'read');
    host.process?.read((outcome) => {
      if (outcome.kind === 'read') {
        this.#histories.recordResponse(recorded, task, outcome.index);
        this.counts.readsAnswered += 1;
        assertRule(
          outcome.index >= atLeast && outcome.hash === (this.#stateHash[outcome.index] ?? 0),
          'Linearizable Reads',
          () =>
            `a read at ${host.nodeId} shows the state at ${outcome.index}, and ${atLeast} was known before it was asked`,
        );
        this.#highestSeenIndex = Math.max(this.#highestSeenIndex, outcome.index);
      }
      onDone(outcome.kind === 'read');
    });
  }

  #scheduleOperation(): void {
    this.#world.queue.after(this.#remainingPauseMs + this.#random.between(50, 600), () => {
      if (this.#stopped) return;
      this.#operate();
      this.#scheduleOperation();
    });
  }

  #operate(): void {
    const { leader } = this.#world;
    if (leader === null || leader.isPaused) return;
    const nonMember = this.pickOrWipeNonMember(leader);
    if (this.#transfers && this.#random.chance(0.4)) {
      this.counts.transfers += 1;
      leader.process?.transfer(this.#random.pick(this.#world.hosts).nodeId, () => {});
    } else if (nonMember !== null && (this.#membership || nonMember.instance !== 'i1') && this.#random.chance(0.7)) {
      const kind = this.#random.chance(0.85) ? 'learner' : SENDER_NODE;
      this.change(leader, { type: 'add', member: { nodeId: nonMember.nodeId, instance: nonMember.instance, kind } });
    } else if (this.#membership) {
      const { nodeId } = this.#random.pick(this.#world.hosts);
      if (this.#random.chance(0.3)) this.change(leader, { type: 'promote', nodeId });
      else if (this.#mayRemove(leader, nodeId)) this.change(leader, { type: 'remove', nodeId });
    }
  }

  change(leader: Host, change: MembershipChange): void {
    this.counts.changes += 1;
    const world = this.#world;
    if (change.type === 'remove') world.removing = { host: leader, incarnation: leader.incarnation };
    leader.process?.changeMembers(change, (outcome) => {
      if (change.type === 'remove') world.removing = null;
      if (outcome.kind === 'done') this.counts.changesDone += 1;
    });
  }

  /**
   * Whether an operator would remove this member: the remaining voters must still have a quorum without those that are
   * down or have lost data.
   */
  #mayRemove(leader: Host, nodeId: NodeId): boolean {
    const voters = leader.process?.core.configuration.members.filter(({ kind }) => kind === 'voter') ?? [];
    const remaining = voters.filter((voter) => voter.nodeId !== nodeId);
    const gone = remaining.filter((voter) => !isIntact(this.#world, voter)).length;
    return remaining.length >= 2 && gone * 2 < remaining.length;
  }

  /**
   * Picks a running host whose current instance is not a member. A removed host may return with its data or with an
   * empty disk; in the second case this method wipes it and returns null. A disk is wiped only after the removal is
   * committed.
   */
  pickOrWipeNonMember(leader: Host): Host | null {
    if (leader.process === null || isChangingMembers(leader.process.core)) return null;
    const { members } = leader.process.core.configuration;
    const nonMembers = this.#world.hosts.filter(
      ({ process, nodeId, instance }) =>
        process !== null && !members.some((member) => member.nodeId === nodeId && member.instance === instance),
    );
    if (nonMembers.length === 0) return null;
    const host = this.#random.pick(nonMembers);
    if (host.process?.core.configurations.length === 0 || this.#random.chance(0.5)) return host;
    this.#world.wipe(host);
    this.#world.start(host);
    return null;
  }
}

const isIntact = (world: World, { nodeId, instance }: Member): boolean =>
  world.hosts.some((host) => host.nodeId === nodeId && host.instance === instance && !host.impaired);
