import type { Message } from '../../../src/raft/messages.ts';
import type { MemberId } from '../../../src/raft/types.ts';
import type { ExecutionDoubted, TaskEvent } from '../../../src/tasks/evolve/event.ts';
import { assertRule } from '../checks/rule.ts';
import type { NodeHost } from './node-process.ts';
import type { NodeWorld } from './node-world.ts';

/** The documented five seconds, less the clock drift that leases allow for. */
const LEASE_MS_MIN = 4_500;
/** The silence after which a node that NATS reports as absent loses its claims, less the same drift. */
const ABSENT_MS_MIN = 450;

interface Contact {
  readonly atMs: number;
  /** When the last silence ended that was long enough to cost the node its claims. */
  readonly lapsedAtMs: number;
}

interface Claim {
  /** When the claim was committed. */
  readonly atMs: number;
  readonly isForLeader: boolean;
}

interface Term {
  readonly leader: NodeHost;
  readonly startedAtMs: number;
  readonly contacts: Map<MemberId, Contact>;
}

/**
 * Checks invariant D5 against the messages that each leader has received: a running member loses a claim only after
 * a whole lease of silence, or after a shorter silence in which it was absent.
 */
export class ClaimLeaseChecker {
  /** The number of claims that running members have lost. */
  expiredCount = 0;
  readonly #world: NodeWorld;
  readonly #terms = new Map<number, Term>();
  /** When each host was last told that a peer is absent. */
  readonly #absentAtMs = new Map<string, number>();
  readonly #claims = new Map<string, Claim>();

  constructor(world: NodeWorld) {
    this.#world = world;
  }

  onElected(leader: NodeHost, term: number): void {
    this.#terms.set(term, { leader, startedAtMs: this.#world.nowMs, contacts: new Map() });
  }

  onAbsent(host: NodeHost, peer: MemberId): void {
    this.#absentAtMs.set(`${host.nodeId} ${peer}`, this.#world.nowMs);
  }

  onReceived(from: MemberId, messages: readonly Message[]): void {
    const response = messages.find(({ type }) => type === 'appended' || type === 'heartbeat-answer');
    const term = response && this.#terms.get(response.term);
    term?.contacts.set(from, { atMs: this.#world.nowMs, lapsedAtMs: this.#lapsedAtMs(term, from) });
  }

  #lapsedAtMs({ leader, startedAtMs, contacts }: Term, peer: MemberId): number {
    const { nowMs } = this.#world;
    const { atMs, lapsedAtMs = -Infinity } = contacts.get(peer) ?? {};
    // The silence of a former leader begins before the term.
    const sinceMs = atMs ?? startedAtMs - 2 * ABSENT_MS_MIN;
    const wasAbsent = (this.#absentAtMs.get(`${leader.nodeId} ${peer}`) ?? -Infinity) >= sinceMs;
    const hasLapsed = wasAbsent ? nowMs - sinceMs >= ABSENT_MS_MIN : nowMs - (atMs ?? startedAtMs) >= LEASE_MS_MIN;
    return hasLapsed ? nowMs : lapsedAtMs;
  }

  /** A leader can fail between its claim and the request, which at-most-once delivery cannot avoid. */
  onUnsentRunLost({ taskId, run }: ExecutionDoubted): void {
    if (this.#claims.get(`${taskId}/${run}`)?.isForLeader !== true)
      this.#world.exemptions.record('claimGoesToFailedNode');
  }

  onCommitted(event: TaskEvent): void {
    if (event.type === 'ExecutionClaimed' || event.type === 'AttemptClaimed') {
      this.#claims.set(`${event.taskId}/${event.run}`, {
        atMs: this.#world.nowMs,
        isForLeader: this.#terms.get(this.#world.committed.term)?.leader.nodeId === event.nodeId,
      });
    }
    const isLoss = event.type === 'AttemptLost' || (event.type === 'ExecutionDoubted' && event.error === 'node_lost');
    if (!isLoss) return;
    const { committed, hosts } = this.#world;
    const execution = committed.execution(event.taskId, event.run);
    const claim = execution?.attempts.find(({ number }) => number === event.attempt);
    const term = this.#terms.get(committed.term);
    const holder = hosts.find(({ nodeId }) => nodeId === claim?.nodeId);
    if (execution === undefined || claim === undefined || term === undefined || holder === undefined) return;
    const isRunning =
      holder.process !== null && holder.disk.starts === claim.incarnation && holder.instance === claim.instance;
    if (!isRunning || holder.isOutdated || !committed.isMember(holder.member)) return;
    const claimed = this.#claims.get(`${event.taskId}/${event.run}`);
    if (claimed === undefined) return;
    this.expiredCount += 1;
    assertRule(
      this.#lapsedAtMs(term, holder.member) >= claimed.atMs,
      'Claim Lease',
      () => `${holder.nodeId} is running and was not silent for long, but loses ${JSON.stringify(event)}`,
    );
  }
}
