import { extractNodeId } from '../../raft/types.ts';
import type { Host } from '../../sim/host.ts';
import { createTraceFile } from '../../sim/trace-file.ts';
import { World } from '../../sim/world.ts';
import type { Task } from '../../tasks/task.ts';
import type { TraceHeader, TraceRecord } from '../../trace/format.ts';
import { EntryDescriber, type EntryDescription } from '../debugger/narration/entry-describer.ts';
import { ArrowMatcher, type MessageArrow, TARGET_LANE } from '../debugger/narration/message-arrows.ts';
import type { NarratedMoment, NarratedNode } from '../debugger/narration/moment.ts';
import { Narrator } from '../debugger/narration/narrator.ts';
import type { PresetAction, PresetScenario } from './preset-scenarios.ts';
import type { SandboxAction, SandboxActionKind, SandboxScenario } from './scenario.ts';
import { SimulatedClients } from './simulated-clients.ts';
import { canReach, SimulatedNode } from './simulated-node.ts';
import { type Delivery, SimulatedTarget } from './simulated-target.ts';
import { describeIdleCluster, describeOpening } from './summaries.ts';

/**
 * The sandbox: three nodes that run the real consensus and task code in the deterministic simulator, with a narration. Time
 * advances only when the caller requests the next sentence. The same scenario yields the same trace, regardless of how
 * many steps it is played in.
 *
 * Tasks run once, and the leader claims each run at its due time, whereas a real leader may claim runs in advance.
 */

const CLUSTER_SHAPE = { nodes: 3, voters: 3, tickMs: 5, compactAfterEntries: 1_000_000 };
const SLOW_DISK_FACTOR = 100;
/**
 * The cluster counts as idle if nothing is narrated for this long. It is longer than an election timeout plus a write
 * to a slow disk.
 */
const IDLE_THRESHOLD_MS = 500;
/** The time from a creation to the due time. A `schedule` task is due before the cluster counts as idle. */
const DUE_IN_MS = { schedule: 400, task: 60_000 } as const;
/** The time from the setup of a built-in scenario to its first sentence. */
const SETUP_MS = 100;

export interface SandboxNode extends NarratedNode {
  /** The entries on the node's disk that concern tasks. */
  readonly log: readonly EntryDescription[];
}

interface NarratedStep extends NarratedMoment {
  /** Whether the cluster is idle, so that nothing more happens until the user acts. */
  readonly isIdle: boolean;
}

export class Sandbox {
  readonly header: TraceHeader;
  readonly lines: TraceRecord[] = [];
  readonly moments: NarratedStep[] = [];
  #arrows = new ArrowMatcher();
  readonly #world: World;
  readonly #cluster: SimulatedCluster;
  readonly #entries = new EntryDescriber();
  readonly #requests: SimulatedClients;
  readonly #seed: number;
  readonly #narrator = new Narrator();
  readonly #executed: SandboxAction[] = [];
  /** The remaining actions of a scenario that was loaded from a link. */
  #planned: readonly SandboxAction[];
  /** The remaining actions of a built-in scenario. */
  #presetActions: readonly PresetAction[] = [];
  /** The kinds of the notes that the last step narrated. */
  #lastNotes: readonly string[] = [];
  #fromUs: number | undefined;
  #nowUs = 0;
  #narratedLines = 0;

  constructor({ seed, actions, fromUs }: SandboxScenario, preset: PresetScenario | null = null) {
    this.#seed = seed;
    this.#planned = actions;
    const file = createTraceFile((line) => {
      if ('what' in line) this.lines.push(line as TraceRecord);
    });
    this.#world = new World({ seed, file, checker: null, shape: CLUSTER_SHAPE });
    this.#world.isHealed = true;
    this.#cluster = new SimulatedCluster(this.#world);
    this.#requests = new SimulatedClients(this.#world);
    const nodes = this.#world.hosts.map(({ nodeId }) => nodeId);
    const made = 'the sandbox';
    this.header = { format: 'xcron-trace', version: 1, source: 'sim', clusterId: `seed ${seed}`, nodes, made };
    this.#world.startAll();
    this.#narratedLines = this.lines.length;
    this.#addMoment(null, 'Three nodes have just started, and there is no leader yet.');
    if (preset !== null) this.#setUp(preset);
    else if (fromUs !== undefined) this.#skipTo(fromUs);
  }

  #setUp({ setup, actions }: PresetScenario): void {
    while (!this.isAtEnd) this.next();
    for (const action of setup) this.#executePreset(action);
    this.#skipTo(this.#nowUs + SETUP_MS * 1_000);
    this.#presetActions = actions;
  }

  /** Runs the simulation up to a time, and replaces the narration so far with a summary. */
  #skipTo(fromUs: number): void {
    while (this.#world.queue.nextMs * 1_000 <= fromUs || (this.#planned[0]?.atUs ?? fromUs) < fromUs)
      this.#processNext();
    this.#narrate();
    this.#nowUs = fromUs;
    this.#fromUs = fromUs;
    this.moments.length = 0;
    this.#arrows = new ArrowMatcher();
    this.#narrator.resetExplanations();
    this.#addMoment(null, describeOpening(this.nodes, this.#cluster.unfinishedTasks));
  }

  get nodes(): readonly SandboxNode[] {
    return this.#world.hosts.map((host) => ({
      ...this.#statusOf(host),
      log: host.disk.entries.filter(({ kind }) => kind === 'events').map(({ data }) => this.#entries.describe(data)),
    }));
  }

  get deliveries(): readonly Delivery[] {
    return this.#cluster.target.deliveries;
  }

  get arrows(): readonly MessageArrow[] {
    return this.#arrows.all;
  }

  /** The scenario: the actions executed so far, followed by the planned ones. */
  get scenario(): SandboxScenario {
    const from = this.#fromUs === undefined ? {} : { fromUs: this.#fromUs };
    return { seed: this.#seed, actions: [...this.#executed, ...this.#planned], ...from };
  }

  get isAtEnd(): boolean {
    return this.moments.at(-1)?.isIdle === true && this.#planned.length === 0 && this.#presetActions.length === 0;
  }

  /** Advances to the next narrated sentence. */
  next(): void {
    const [nextPreset] = this.#presetActions;
    const trigger = nextPreset?.after;
    const isTriggered = trigger === 'previous step' || this.#lastNotes.some((kind) => kind === trigger);
    if (!isTriggered && this.#runUntilNarrated()) return;
    if (nextPreset !== undefined) this.#executePreset(nextPreset);
    else {
      // If the cluster was already idle, the last sentence is replaced, so only its time changes.
      if (this.moments.at(-1)?.isIdle === true) this.moments.pop();
      this.#addMoment(null, describeIdleCluster(this.nodes, this.deliveries), true);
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
      this.#cluster.step();
      this.#nowUs = Math.max(this.#nowUs, Math.ceil(queue.nowMs * 1_000));
      return;
    }
    this.#planned = this.#planned.slice(1);
    this.#executed.push(action);
    // The action is scheduled as a simulator event, because its effects are timed relative to the last event.
    queue.after(action.atUs / 1_000 - queue.nowMs, () => this.#execute(action));
    this.#cluster.step();
    this.#nowUs = action.atUs;
  }

  /** Narrates the new trace lines. Returns false if they produced no sentence. */
  #narrate(): boolean {
    const before = this.moments.length;
    const lines = this.lines.slice(this.#narratedLines);
    for (const line of lines) {
      const sentence = this.#narrator.narrate(line);
      this.#arrows.add(line, this.moments.length, sentence !== null);
      if (sentence === null) continue;
      this.#addMoment(
        line.what === 'note' && line.kind === 'callback received' ? TARGET_LANE : (line.node ?? null),
        sentence,
      );
    }
    this.#arrows.resolveUndelivered((arrow) => (this.#canArrive(arrow, before) ? 'in-flight' : 'lost'));
    this.#lastNotes = lines.flatMap((line) => (line.what === 'note' ? [line.kind] : []));
    this.#narratedLines = this.lines.length;
    return this.moments.length > before;
  }

  /** The sandbox loses a message only if the network of either end is cut, or if the receiver is stopped. */
  #canArrive({ from, to, sentAt }: MessageArrow, firstNewMoment: number): boolean {
    // A callback that has left its sender always arrives.
    if (to === TARGET_LANE && sentAt < firstNewMoment) return true;
    const ends = this.#world.hosts.filter(({ nodeId }) => nodeId === from || nodeId === to);
    return !ends.some((host) => this.#world.isCutOff(host) || (host.nodeId === to && host.process === null));
  }

  #addMoment(node: string | null, sentence: string, isIdle = false): void {
    const nodes = this.#world.hosts.map((host) => this.#statusOf(host));
    this.moments.push({ atMs: this.#nowUs / 1_000, node, sentence, isIdle, nodes });
  }

  #statusOf(host: Host): NarratedNode {
    const { process: running, disk, nodeId } = host;
    const leader = running?.core.role.context.leader ?? null;
    return {
      node: nodeId,
      role: running?.role ?? null,
      leader: leader === null ? null : extractNodeId(leader),
      isCutOff: this.#world.isCutOff(host),
      isSlow: disk.slowness > 1,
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
      case 'reconnect':
        world.connect(host);
        break;
      case 'slow':
      case 'restoreDisk':
        host.disk.slowness = what === 'slow' ? SLOW_DISK_FACTOR : 1;
        world.note(host, what === 'slow' ? 'disk is slow' : 'disk is fast', 0, 0);
        break;
      case 'task':
      case 'schedule':
        this.#requests.createTask(host, DUE_IN_MS[what]);
    }
  }
}

const POLL_INTERVAL_MS = 1;

/** Runs a `SimulatedNode` on top of each Raft process of a world. */
class SimulatedCluster {
  readonly target: SimulatedTarget;
  readonly #world: World;
  readonly #nodes = new Map<Host, SimulatedNode>();
  /** The ids of the tasks whose due time has been recorded in the trace. */
  readonly #dueTaskIds = new Set<string>();
  #nextPollMs = 0;

  constructor(world: World) {
    this.#world = world;
    this.target = new SimulatedTarget(world);
  }

  /** The committed tasks that some running node considers unfinished. */
  get unfinishedTasks(): readonly Task[] {
    const tasks = [...this.#nodes.values()].flatMap((node) => node.unfinishedTasks);
    return [...new Map(tasks.map((task) => [task.taskId, task])).values()];
  }

  /** Runs the next event of the world, and lets the nodes react to it. */
  step(): void {
    const world = this.#world;
    world.step();
    let hasApplied = false;
    for (const host of world.hosts) {
      const { process } = host;
      if (process === null) this.#nodes.delete(host);
      else if (this.#nodes.get(host)?.process !== process)
        this.#nodes.set(host, new SimulatedNode(world, host, process, this.target));
      if (this.#nodes.get(host)?.applyCommitted() === true) hasApplied = true;
    }
    if (!hasApplied && world.queue.nowMs < this.#nextPollMs) return;
    this.#nextPollMs = world.queue.nowMs + POLL_INTERVAL_MS;
    this.#recordDueTasks();
    for (const [host, node] of this.#nodes) node.poll(this.#findLeader(host, node));
  }

  #findLeader(host: Host, { process }: SimulatedNode): SimulatedNode | undefined {
    const leader = this.#world.hosts.find(({ member }) => member === process.core.role.context.leader);
    return leader !== undefined && canReach(this.#world, host, leader) ? this.#nodes.get(leader) : undefined;
  }

  #recordDueTasks(): void {
    const world = this.#world;
    for (const { taskId, nextAtMs, definition } of this.unfinishedTasks) {
      if (nextAtMs === null || nextAtMs > world.queue.nowMs || this.#dueTaskIds.has(taskId)) continue;
      this.#dueTaskIds.add(taskId);
      world.note(null, 'task is due', 0, 0, () => ({ task: definition.name, hasLeader: world.leader !== null }));
    }
  }
}
