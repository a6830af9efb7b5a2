import type { Host } from '../../sim/host.ts';
import type { World } from '../../sim/world.ts';
import { encodeEntry } from '../../tasks/entry-codec.ts';
import { ENTRY_VERSION } from '../../tasks/entry-version.ts';
import type { TaskDefinition, TaskId } from '../../tasks/task.ts';
import { extractMemberNodeId } from './narrator.ts';

/** The time that a node takes to forward a request to the leader. */
const FORWARD_DELAY_MS = 1;

interface Request {
  readonly task: string;
  readonly entryNode: Host;
  readonly leader: Host;
}

/**
 * Simulates clients that request a task from a node and wait for the response. As in a real node, a follower forwards
 * the request to the leader.
 */
export class SimulatedClients {
  readonly #world: World;
  /** Task names, keyed by the data of their log entries. */
  readonly #names = new Map<string, string>();
  readonly #inFlight = new Set<Request>();
  #count = 0;

  constructor(world: World) {
    this.#world = world;
  }

  nameOf(entry: string): string {
    return this.#names.get(entry) ?? '';
  }

  createTask(entryNode: Host): void {
    this.#count += 1;
    const task = `task ${this.#count}`;
    this.#recordNote(entryNode, 'asked for a task', { task });
    const leaderId = entryNode.process?.core.role.context.leader ?? null;
    const leader = this.#world.hosts.find(
      ({ nodeId }) => leaderId !== null && nodeId === extractMemberNodeId(leaderId),
    );
    if (leader === undefined) {
      this.#recordNote(entryNode, entryNode.process === null ? 'is off' : 'knows no leader', { task });
      return;
    }
    const request: Request = { task, entryNode, leader };
    this.#inFlight.add(request);
    if (entryNode === leader) this.#propose(request);
    else {
      this.#recordNote(entryNode, 'passes on', { task, to: leader.nodeId });
      this.#world.queue.after(FORWARD_DELAY_MS, () => this.#propose(request));
    }
  }

  /** Fails the in-flight requests of a stopped node. Their outcome is unknown to the clients. */
  onNodeStopped(host: Host): void {
    for (const request of this.#inFlight) {
      if (request.entryNode === host) this.#respond(request, 'leaves unanswered');
      else if (request.leader === host) this.#respond(request, 'gets no answer');
    }
  }

  #propose(request: Request): void {
    const { task, leader } = request;
    if (!this.#inFlight.has(request)) return;
    if (!this.#canReachLeader(request)) this.#respond(request, 'gets no answer');
    else
      leader.process?.propose(this.#encodeTaskEntry(task), ({ kind }) =>
        this.#respond(request, kind === 'committed' ? 'task is created' : 'task is refused'),
      );
  }

  #canReachLeader({ entryNode, leader }: Request): boolean {
    if (entryNode === leader) return true;
    return leader.process !== null && !this.#world.isCutOff(entryNode) && !this.#world.isCutOff(leader);
  }

  #respond(request: Request, kind: string): void {
    const { task, entryNode, leader } = request;
    if (!this.#inFlight.delete(request)) return;
    this.#recordNote(entryNode, this.#canReachLeader(request) ? kind : 'gets no answer', { task, to: leader.nodeId });
  }

  #recordNote(host: Host, kind: string, says: object): void {
    this.#world.note(host, kind, this.#count, 0, () => says);
  }

  #encodeTaskEntry(name: string): string {
    const atMs = Math.round(this.#world.queue.nowMs);
    const taskId = name.replace(' ', '-') as TaskId;
    const definition: TaskDefinition = {
      name,
      tags: [],
      schedule: { kind: 'once', format: 'instant', atMs: atMs + 60_000 },
      callback: { url: 'https://example.com/', method: 'POST', headers: {}, body: null },
      retry: { attempts: 1, backoffMs: 1_000, backoffMaxMs: 1_000 },
      misfire: 'latest',
      overlap: 'skip',
      delivery: 'at_least_once',
    };
    const event = { type: 'TaskCreated', taskId, definition, nextAtMs: atMs + 60_000 } as const;
    const pair = { requires: [{ type: 'task-is-new', taskId }], events: [event], by: 'you' } as const;
    const data = encodeEntry({ v: ENTRY_VERSION, atMs, pairs: [pair] });
    this.#names.set(data, name);
    return data;
  }
}
