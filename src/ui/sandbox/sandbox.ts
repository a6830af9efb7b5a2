import { type RaftRole, roleOf } from '../../raft/role.ts';
import type { Host } from '../../sim/host.ts';
import { createTraceFile } from '../../sim/trace-file.ts';
import { World } from '../../sim/world.ts';
import type { TraceHeader, TraceRecord } from '../../trace/format.ts';
import { MessageArrowMatcher } from './message-arrows.ts';
import { extractMemberNodeId, Narrator } from './narrator.ts';
import type { PresetAction } from './preset-scenarios.ts';
import type { SandboxAction, SandboxActionKind, SandboxScenario } from './scenario.ts';
import { SimulatedClients } from './simulated-clients.ts';

/**
 * The sandbox: three nodes that run the real consensus code in the deterministic simulator, with a narration. Time
 * advances only when the caller requests the next sentence. The same scenario yields the same trace, regardless of how
 * many steps it is played in.
 */

const CLUSTER_SHAPE = { nodes: 3, voters: 3, tickMs: 5, compactAfterEntries: 1_000_000 };
const SLOW_DISK_FACTOR = 100;
/**
 * The cluster counts as idle if nothing is narrated for this long. It is longer than an election timeout plus a write
 * to a slow disk.
 */
const IDLE_THRESHOLD_MS = 500;

export interface SandboxNodeStatus {
  readonly node: string;
  /** The node's Raft role, or null if the node is stopped. */
  readonly role: RaftRole | null;
  /** Whether the node's state at that time is unknown. This happens only in traces of real clusters. */
  readonly isUnknown?: boolean;
  /** The leader that the node knows of. */
  readonly leader: string | null;
  readonly isCutOff: boolean;
  readonly isSlow: boolean;
  /** The names of the tasks on the node's disk. */
  readonly tasks: readonly string[];
}

/** One narrated step of a scenario. */
export interface NarratedStep {
  readonly atMs: number;
  /** The node that the moment concerns, or null if it concerns the whole cluster. */
  readonly node: string | null;
  readonly sentence: string;
  /** Whether the cluster is idle, so that nothing more happens until the user acts. */
  readonly isIdle: boolean;
  /** The state of all nodes after this moment. */
  readonly nodes: readonly SandboxNodeStatus[];
}

export class Sandbox {
  readonly header: TraceHeader;
  readonly lines: TraceRecord[] = [];
  readonly moments: NarratedStep[] = [];
  readonly arrows = new MessageArrowMatcher();
  readonly #world: World;
  readonly #requests: SimulatedClients;
  readonly #seed: number;
  readonly #narrator = new Narrator();
  readonly #executed: SandboxAction[] = [];
  /** The remaining actions of a scenario that was loaded from a link. */
  #planned: readonly SandboxAction[];
  /** The remaining actions of a built-in scenario. */
  #presetActions: readonly PresetAction[];
  #nowUs = 0;
  #narratedLines = 0;

  constructor({ seed, actions }: SandboxScenario, presetActions: readonly PresetAction[] = []) {
    this.#seed = seed;
    this.#planned = actions;
    this.#presetActions = presetActions;
    const file = createTraceFile((line) => {
      if ('what' in line) this.lines.push(line as TraceRecord);
    });
    this.#world = new World({ seed, file, checker: null, shape: CLUSTER_SHAPE });
    this.#world.isHealed = true;
    this.#requests = new SimulatedClients(this.#world);
    const nodes = this.#world.hosts.map(({ nodeId }) => nodeId);
    const made = 'the sandbox';
    this.header = { format: 'xcron-trace', version: 1, source: 'sim', clusterId: `seed ${seed}`, nodes, made };
    this.#world.startAll();
    this.#narratedLines = this.lines.length;
    this.#addMoment(null, 'Three nodes have just started, and there is no leader yet.');
  }

  get nodes(): readonly SandboxNodeStatus[] {
    return this.#world.hosts.map((host) => this.#viewOf(host));
  }

  /** The scenario: the actions executed so far, followed by the planned ones. */
  get scenario(): SandboxScenario {
    return { seed: this.#seed, actions: [...this.#executed, ...this.#planned] };
  }

  get isAtEnd(): boolean {
    return this.moments.at(-1)?.isIdle === true && this.#planned.length === 0 && this.#presetActions.length === 0;
  }

  /** Advances to the next narrated sentence. */
  next(): void {
    const [nextPreset] = this.#presetActions;
    if (nextPreset?.isImmediate !== true && this.#runUntilNarrated()) return;
    if (nextPreset !== undefined) this.#executePreset(nextPreset);
    else {
      // If the cluster was already idle, the last sentence is replaced, so only its time changes.
      if (this.moments.at(-1)?.isIdle === true) this.moments.pop();
      this.#addMoment(null, describeIdleCluster(this.nodes), true);
    }
  }

  /**
   * Runs the simulation until a sentence is narrated. Returns false if the cluster stays idle for IDLE_THRESHOLD_MS.
   */
  #runUntilNarrated(): boolean {
    const untilUs = this.#nowUs + IDLE_THRESHOLD_MS * 1_000;
    while (this.#planned.length > 0 || this.#world.queue.nextMs * 1_000 <= untilUs) {
      this.#processNext();
      if (this.#narrate()) return true;
    }
    this.#nowUs = untilUs;
    return false;
  }

  /** Executes a user action now, and discards the remaining actions of the scenario. */
  act(what: SandboxActionKind, node: number): void {
    this.#presetActions = [];
    this.#executeNow(what, node);
  }

  #executeNow(what: SandboxActionKind, node: number): void {
    this.#planned = [{ atUs: this.#nowUs, what, node }];
    while (this.#planned.length > 0) this.#processNext();
    this.#narrate();
  }

  #executePreset({ what, who }: PresetAction): void {
    this.#presetActions = this.#presetActions.slice(1);
    const { hosts, leader } = this.#world;
    const isHealthy = (host: Host): boolean =>
      host.process !== null && host.disk.slowness === 1 && !this.#world.isCutOff(host);
    const found =
      who === 'leader'
        ? leader
        : hosts.find((host) => (who === 'follower' ? host !== leader && isHealthy(host) : !isHealthy(host)));
    this.#executeNow(what, found?.number ?? 0);
  }

  /**
   * Processes the next event, or the next action if no event precedes it. A replayed action therefore keeps its
   * original position in the event order.
   */
  #processNext(): void {
    const { queue } = this.#world;
    const [action] = this.#planned;
    if (action === undefined || queue.nextMs * 1_000 <= action.atUs) {
      this.#world.step();
      this.#nowUs = Math.max(this.#nowUs, Math.ceil(queue.nowMs * 1_000));
      return;
    }
    this.#planned = this.#planned.slice(1);
    this.#executed.push(action);
    // The action is scheduled as a simulator event, because its effects are timed relative to the last event.
    queue.after(action.atUs / 1_000 - queue.nowMs, () => this.#execute(action));
    this.#world.step();
    this.#nowUs = action.atUs;
  }

  /** Narrates the new trace lines. Returns false if they produced no sentence. */
  #narrate(): boolean {
    const before = this.moments.length;
    for (const line of this.lines.slice(this.#narratedLines)) {
      this.arrows.trackDeliveries(line, this.moments.length);
      const sentence = this.#narrator.narrate(line);
      if (sentence !== null) {
        this.#addMoment(line.node ?? null, sentence);
        this.arrows.addArrows(line, this.moments.length - 1, (to) => this.#canReach(line.node, to));
      }
    }
    this.#narratedLines = this.lines.length;
    return this.moments.length > before;
  }

  #canReach(from: string | undefined, to: string): boolean {
    const { hosts } = this.#world;
    const isReachable = (host: Host): boolean => host.process !== null && !this.#world.isCutOff(host);
    return hosts.every((host) => (host.nodeId !== from && host.nodeId !== to) || isReachable(host));
  }

  #addMoment(node: string | null, sentence: string, isIdle = false): void {
    this.moments.push({ atMs: this.#nowUs / 1_000, node, sentence, isIdle, nodes: this.nodes });
  }

  #viewOf(host: Host): SandboxNodeStatus {
    const { process: running, disk, nodeId } = host;
    const role = running?.core.role;
    return {
      node: nodeId,
      role: role === undefined ? null : roleOf(role),
      leader: role?.context.leader == null ? null : extractMemberNodeId(role.context.leader),
      isCutOff: this.#world.isCutOff(host),
      isSlow: disk.slowness > 1,
      tasks: disk.entries.filter(({ kind }) => kind === 'events').map(({ data }) => this.#requests.nameOf(data)),
    };
  }

  #execute({ what, node }: SandboxAction): void {
    const world = this.#world;
    const host = world.hosts[node];
    if (host === undefined) return;
    switch (what) {
      case 'stop':
        world.stop(host);
        this.#requests.onNodeStopped(host);
        break;
      case 'start':
        world.start(host);
        break;
      case 'cut':
        world.cutOff(host);
        break;
      case 'mend':
        world.connect(host);
        break;
      case 'slow':
      case 'quicken':
        host.disk.slowness = what === 'slow' ? SLOW_DISK_FACTOR : 1;
        world.note(host, what === 'slow' ? 'disk is slow' : 'disk is quick', 0, 0);
        break;
      case 'task':
        this.#requests.createTask(host);
    }
  }
}

function describeIdleCluster(nodes: readonly SandboxNodeStatus[]): string {
  const leader = nodes.find(({ role }) => role === 'leader');
  if (leader !== undefined)
    return `The cluster is idle. ${leader.node} is the leader and keeps sending heartbeats to the other nodes.`;
  return 'The cluster cannot make progress. To elect a leader, two of the three nodes must be running and able to reach each other.';
}
