import type { Host } from '../../sim/host.ts';
import type { World } from '../../sim/world.ts';
import type { Task } from '../../tasks/task.ts';
import { canReach, SimulatedNode } from './simulated-node.ts';
import { SimulatedTarget } from './simulated-target.ts';

const POLL_INTERVAL_MS = 1;

/** Runs a `SimulatedNode` on top of each Raft process of a world. */
export class SimulatedCluster {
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
