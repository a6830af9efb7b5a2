import { type RaftRole, roleOf } from '../../raft/role.ts';
import type { Host } from '../../sim/host.ts';
import { createTraceFile } from '../../sim/trace-file.ts';
import { World } from '../../sim/world.ts';
import type { TraceHeader, TraceLine } from '../../trace/format.ts';
import { MessageArrows } from './message-arrows.ts';
import type { ReadyClick } from './ready-stories.ts';
import type { Click, Deed, Story } from './story.ts';
import { TaskRequests } from './task-requests.ts';
import { nodeOf, Teller } from './teller.ts';

/**
 * Three nodes of the real consensus code in a simulated world, told in sentences. Time passes only when the caller asks
 * for the next sentence. The same story gives the same trace, no matter in how many steps it is played.
 */

const SHAPE = { nodes: 3, voters: 3, tickMs: 5, compactAfterEntries: 1_000_000 };
const SLOWNESS = 100;
/** Longer than an election timeout and a write to a slow disk. If nothing worth a sentence happened, nothing will. */
const QUIET_MS = 500;

export interface NodeSeen {
  readonly node: string;
  /** Null if the node is off. */
  readonly role: RaftRole | null;
  /** Nobody knows what the node did then. This happens only in traces of real clusters. */
  readonly isUnknown?: boolean;
  /** The node that it follows. */
  readonly leader: string | null;
  readonly isCutOff: boolean;
  readonly isSlow: boolean;
  /** The names of the tasks on its disk. */
  readonly tasks: readonly string[];
}

/** One moment of the story. */
export interface Moment {
  readonly atMs: number;
  /** The node that it is about, or null if it is about all of them. */
  readonly node: string | null;
  readonly says: string;
  /** Nothing happens any more until somebody does something. */
  readonly isQuiet: boolean;
  /** The nodes after it. */
  readonly nodes: readonly NodeSeen[];
}

export class Sandbox {
  readonly header: TraceHeader;
  readonly lines: TraceLine[] = [];
  readonly moments: Moment[] = [];
  readonly arrows = new MessageArrows();
  readonly #world: World;
  readonly #requests: TaskRequests;
  readonly #seed: number;
  readonly #teller = new Teller();
  readonly #done: Click[] = [];
  /** The clicks of the link that are still to come. */
  #planned: readonly Click[];
  /** The same of a story that comes with the page. */
  #ready: readonly ReadyClick[];
  #nowUs = 0;
  #told = 0;

  constructor({ seed, clicks }: Story, ready: readonly ReadyClick[] = []) {
    this.#seed = seed;
    this.#planned = clicks;
    this.#ready = ready;
    const file = createTraceFile((line) => {
      if ('what' in line) this.lines.push(line as TraceLine);
    });
    this.#world = new World({ seed, file, checker: null, shape: SHAPE });
    this.#world.isHealed = true;
    this.#requests = new TaskRequests(this.#world);
    const nodes = this.#world.hosts.map(({ nodeId }) => nodeId);
    const made = 'the sandbox';
    this.header = { format: 'xcron-trace', version: 1, source: 'sim', clusterId: `seed ${seed}`, nodes, made };
    this.#world.startAll();
    this.#told = this.lines.length;
    this.#say(null, 'Three nodes have just started, and none of them leads.');
  }

  get nodes(): readonly NodeSeen[] {
    return this.#world.hosts.map((host) => this.#seen(host));
  }

  /** What was clicked so far, and what is still to come. */
  get story(): Story {
    return { seed: this.#seed, clicks: [...this.#done, ...this.#planned] };
  }

  get isAtEnd(): boolean {
    return this.moments.at(-1)?.isQuiet === true && this.#planned.length === 0 && this.#ready.length === 0;
  }

  /** Plays to the next sentence. */
  next(): void {
    const [soon] = this.#ready;
    if (soon?.atOnce !== true && this.#playOn()) return;
    if (soon !== undefined) this.#clickReady(soon);
    else {
      // If it was quiet before, the last sentence only gets a new time.
      if (this.moments.at(-1)?.isQuiet === true) this.moments.pop();
      this.#say(null, quietWords(this.nodes), true);
    }
  }

  /** Returns false if nothing worth a sentence happens for a while. */
  #playOn(): boolean {
    const untilUs = this.#nowUs + QUIET_MS * 1_000;
    while (this.#planned.length > 0 || this.#world.queue.nextMs * 1_000 <= untilUs) {
      this.#happen();
      if (this.#tell()) return true;
    }
    this.#nowUs = untilUs;
    return false;
  }

  /** The user does something now. What the link had still planned is dropped. */
  click(what: Deed, node: number): void {
    this.#ready = [];
    this.#clickNow(what, node);
  }

  #clickNow(what: Deed, node: number): void {
    this.#planned = [{ atUs: this.#nowUs, what, node }];
    while (this.#planned.length > 0) this.#happen();
    this.#tell();
  }

  #clickReady({ what, who }: ReadyClick): void {
    this.#ready = this.#ready.slice(1);
    const { hosts, leader } = this.#world;
    const isWell = (host: Host): boolean =>
      host.process !== null && host.disk.slowness === 1 && !this.#world.isCutOff(host);
    const found =
      who === 'leader'
        ? leader
        : hosts.find((host) => (who === 'follower' ? host !== leader && isWell(host) : !isWell(host)));
    this.#clickNow(what, found?.number ?? 0);
  }

  /** The next event, or the next click if no event comes before it. So a repeated click has the same place as it had live. */
  #happen(): void {
    const { queue } = this.#world;
    const [click] = this.#planned;
    if (click === undefined || queue.nextMs * 1_000 <= click.atUs) {
      this.#world.step();
      this.#nowUs = Math.max(this.#nowUs, Math.ceil(queue.nowMs * 1_000));
      return;
    }
    this.#planned = this.#planned.slice(1);
    this.#done.push(click);
    // The click becomes an event of the world, because what it causes is dated from the last event.
    queue.after(click.atUs / 1_000 - queue.nowMs, () => this.#carryOut(click));
    this.#world.step();
    this.#nowUs = click.atUs;
  }

  /** Turns the new lines into sentences. Returns false if there was nothing to say. */
  #tell(): boolean {
    const before = this.moments.length;
    for (const line of this.lines.slice(this.#told)) {
      this.arrows.look(line, this.moments.length);
      const says = this.#teller.tell(line);
      if (says !== null) {
        this.#say(line.node ?? null, says);
        this.arrows.tell(line, this.moments.length - 1, (to) => this.#canReach(line.node, to));
      }
    }
    this.#told = this.lines.length;
    return this.moments.length > before;
  }

  #canReach(from: string | undefined, to: string): boolean {
    const { hosts } = this.#world;
    const isThere = (host: Host): boolean => host.process !== null && !this.#world.isCutOff(host);
    return hosts.every((host) => (host.nodeId !== from && host.nodeId !== to) || isThere(host));
  }

  #say(node: string | null, says: string, isQuiet = false): void {
    this.moments.push({ atMs: this.#nowUs / 1_000, node, says, isQuiet, nodes: this.nodes });
  }

  #seen(host: Host): NodeSeen {
    const { process: running, disk, nodeId } = host;
    const role = running?.core.role;
    return {
      node: nodeId,
      role: role === undefined ? null : roleOf(role),
      leader: role?.context.leader == null ? null : nodeOf(role.context.leader),
      isCutOff: this.#world.isCutOff(host),
      isSlow: disk.slowness > 1,
      tasks: disk.entries.filter(({ kind }) => kind === 'events').map(({ data }) => this.#requests.nameOf(data)),
    };
  }

  #carryOut({ what, node }: Click): void {
    const world = this.#world;
    const host = world.hosts[node];
    if (host === undefined) return;
    switch (what) {
      case 'stop':
        world.stop(host);
        this.#requests.stopped(host);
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
        host.disk.slowness = what === 'slow' ? SLOWNESS : 1;
        world.note(host, what === 'slow' ? 'disk is slow' : 'disk is quick', 0, 0);
        break;
      case 'task':
        this.#requests.ask(host);
    }
  }
}

function quietWords(nodes: readonly NodeSeen[]): string {
  const leader = nodes.find(({ role }) => role === 'leader');
  if (leader !== undefined) return `All is quiet. ${leader.node} leads, and keeps telling the others that it is there.`;
  return 'Nothing happens any more. To choose a leader, two of the three nodes must be on and hear each other.';
}
