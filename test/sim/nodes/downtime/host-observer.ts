import { PEER_STATUS_TTL_MS } from '../../../../src/node/rpc/limits.ts';
import type { MemberId } from '../../../../src/raft/types.ts';
import type { Absence, Period } from '../../../../src/tasks/cluster/cluster-history.ts';
import type { NodeHost, NodeProcess } from '../node-process.ts';
import type { NodeWorld } from '../node-world.ts';
import { lengthOf, Timeline } from './timeline.ts';

type Condition = Pick<Absence, 'cause' | 'unheard'>;

/** No node reports a shorter absence. */
const WITNESSED_MS_MIN = 500;

/** Records what the faults did to one host, in true time. It reads nothing from the node's own account. */
export class HostObserver {
  readonly host: NodeHost;
  readonly paused = new Timeline();
  readonly disconnected = new Timeline();
  readonly stopped = new Timeline();
  readonly crashed = new Timeline();
  /** When the host has received a message from each member. */
  readonly receivedAtMs = new Map<MemberId, number[]>();
  /** The absences that the node must still know of. A crash may erase the earlier ones. */
  witnessed: (Condition & Period)[] = [];
  readonly #world: NodeWorld;
  #lastProcess: NodeProcess | null = null;
  #disk: NodeHost['disk'];
  #active: readonly Timeline[] = [];
  #open: (Condition & Pick<Period, 'fromMs'>) | null = null;

  constructor(world: NodeWorld, host: NodeHost) {
    this.#world = world;
    this.host = host;
    this.#disk = host.disk;
  }

  onReceived(from: MemberId): void {
    const times = this.receivedAtMs.get(from) ?? [];
    times.push(this.#world.nowMs);
    this.receivedAtMs.set(from, times);
  }

  /** What was true after the previous step has lasted for the `elapsed` period. */
  afterStep(elapsed: Period, isLed: boolean): void {
    const { process, isPaused, disk, impaired } = this.host;
    for (const timeline of this.#active) timeline.add(elapsed);
    const hasCrashed = process !== this.#lastProcess && this.#lastProcess?.hasStoppedCleanly === false;
    if (hasCrashed) this.crashed.add({ fromMs: elapsed.untilMs, untilMs: elapsed.untilMs });
    this.#track(this.#findCondition(isLed));
    if (hasCrashed)
      this.witnessed = this.witnessed.filter(
        ({ cause, untilMs }) => cause === 'crashed' && untilMs === elapsed.untilMs,
      );
    if (disk !== this.#disk || impaired) this.witnessed = [];
    if (process !== null) {
      this.#lastProcess = process;
      this.#disk = disk;
    }
    this.#active = [
      ...(process === null ? [hasCrashed ? this.crashed : this.stopped] : []),
      ...(isPaused ? [this.paused] : []),
      ...(this.#world.isDisconnected(this.host) ? [this.disconnected] : []),
    ];
  }

  #findCondition(isLed: boolean): Condition | null {
    const { process, isPaused, member } = this.host;
    const { committed, nowMs } = this.#world;
    const { voters } = committed;
    if (!voters.includes(member)) return null;
    if (process === null) return { cause: this.#lastProcess?.hasStoppedCleanly ? 'stopped' : 'crashed', unheard: [] };
    if (isPaused) return { cause: 'stalled', unheard: [] };
    if (voters.length === 1) return null;
    if (this.#world.isDisconnected(this.host)) return { cause: 'no_nats', unheard: [] };
    const silenceMs = Math.max(PEER_STATUS_TTL_MS, 2 * this.#world.electionTimeoutMaxMs);
    const unheard = voters.filter(
      (voter) => voter !== member && nowMs - (this.receivedAtMs.get(voter)?.at(-1) ?? 0) >= silenceMs,
    );
    // While there is a leader, followers do not hear from each other.
    return unheard.length * 2 >= voters.length && !isLed ? { cause: 'no_quorum', unheard } : null;
  }

  #track(condition: Condition | null): void {
    const { nowMs } = this.#world;
    const open = this.#open;
    if (open?.cause === condition?.cause && open?.unheard.join() === condition?.unheard.join()) return;
    const ended = open && { ...open, untilMs: nowMs };
    if (ended !== null && lengthOf(ended) >= WITNESSED_MS_MIN) this.witnessed.push(ended);
    this.#open = condition && { ...condition, fromMs: nowMs };
  }
}
