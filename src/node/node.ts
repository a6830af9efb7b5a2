import { createActor } from 'xstate';
import { nodeMachine } from '../../machines/node.ts';
import { isBug } from '../invariant.ts';
import { createRaftCore } from '../raft/core.ts';
import type { ChangeOutcome, MembershipChange, TransferOutcome } from '../raft/ports.ts';
import { isSoleVoter, quorumNeedsAllVoters } from '../raft/quorum.ts';
import type { RaftRole } from '../raft/role.ts';
import type { MemberId, NodeId } from '../raft/types.ts';
import { StorageRefused } from '../store/log/log-store.ts';
import type { CommandId } from '../tasks/command.ts';
import type { SchedulePlanner } from '../tasks/due-times.ts';
import type { ClusterStatus, NodeHealth, NodeMetrics, Overview, QueueMetrics, SchedulerNode } from './api.ts';
import { createDecideEnd, createTaskIds, createWithNotices } from './deciding-ends.ts';
import { createDue, type Due } from './due/create-due.ts';
import { ReceivingPlaces } from './due/receiving-places.ts';
import { plannerWith } from './due/schedule-planner.ts';
import { TargetHealth } from './due/target-health.ts';
import type { EventFeed } from './events/event-feed.ts';
import { AskingLeader } from './log/asking.ts';
import { Leadership, Readiness } from './log/leadership.ts';
import { measured } from './log/peer-notes.ts';
import { RAFT_TIMINGS, raftStartOf } from './log/raft-start.ts';
import { Replica, type ReplicaListener } from './log/replica.ts';
import { Tracing } from './log/tracing.ts';
import { statusOf } from './members/cluster-status.ts';
import { createMembers, type Members, type OtherNote } from './members/create-members.ts';
import { closedToReads, closedToWrites, healthOf, whyWaiting } from './node-health.ts';
import type { NodeParts } from './node-parts.ts';
import { stopInOrder } from './orderly-stop.ts';
import { Requests } from './requests/requests.ts';
import { type Callbacks, createSending } from './sending/sending.ts';
import { Settling } from './settling.ts';
import type { SharedParts } from './shared-parts.ts';
import { Housekeeping } from './state/housekeeping.ts';
import { Mending } from './state/mending.ts';
import { createClusterTime } from './time/cluster-time.ts';
import { KeepingTime } from './time/keeping-time.ts';
import { CheckingTokens, type TokenChecks } from './token-checks.ts';
import { type TurnParts, takeTurn } from './turn.ts';
import { metricsOf } from './watching/node-metrics.ts';
import { Observing } from './watching/observing.ts';
import { selectQueueMetrics } from './watching/queue-metrics.ts';

const SCHEDULING_PAUSED = 'all scheduling is paused, so no task is called: "xcron cluster resume" ends that';

/**
 * One running node. The constructor creates its parts, one for each folder of src/node; the methods pass on what
 * happens.
 */
export class Node implements SchedulerNode {
  readonly #shared: SharedParts;
  readonly #asking: AskingLeader;
  readonly #members: Members;
  readonly #time: KeepingTime;
  readonly #due: Due;
  readonly #places: ReceivingPlaces;
  readonly #callbacks: Callbacks;
  #settling: Settling | null = null;
  readonly #requests: Requests;
  readonly #observing: Observing;
  readonly #housekeeping: Housekeeping;
  readonly #mending: Mending;
  readonly #readiness: Readiness;
  readonly #turning: TurnParts;
  readonly tokens: TokenChecks;
  readonly planner: SchedulePlanner;
  readonly #life;
  #asks = 0;
  /** Another process has run as this member, and the others ignore this one. */
  #isOutrun = false;
  #stopping: Promise<void> | null = null;

  constructor(parts: NodeParts) {
    const meta = () => parts.projection.entities.meta();
    const failed = (error: Error): void => this.fail(error);
    const core = createRaftCore(raftStartOf(parts), RAFT_TIMINGS);
    const clock = createClusterTime(parts.clock, () => core, meta().logTimeMs);
    const tracing = new Tracing(parts.identity.nodeId, clock);
    const peers = () => this.#members.peers;
    const replica = new Replica({ ...parts, core, clock, tracing, peers, listener: this.#listener(parts) });
    const leadership = new Leadership(clock, core.self);
    const isAlone = (): boolean => this.#isAlone;
    const nextAskId = (): CommandId => this.#nextAskId();
    const taskIdAt = createTaskIds({ ...parts, meta });
    const health = new TargetHealth(isAlone);
    const withNotices = createWithNotices({ ...parts, core, clock, meta, health }, taskIdAt);
    const decideEnd = createDecideEnd({ ...parts, core, clock, meta, health }, withNotices);
    const deciding = { taskIdAt, withNotices, decideEnd, health };
    const shared = {
      ...parts,
      planner: plannerWith(parts.planner, () => meta().calendars),
      ...deciding,
      core,
      clock,
      tracing,
      replica,
      leadership,
      meta,
      isAlone,
      nextAskId,
      failed,
    };
    this.#shared = shared;

    const asking = new AskingLeader(clock, leadership, (to, note) => this.#members.send(to, note));
    this.#asking = asking;
    const lacksState = (): boolean => this.#mending.lacksState;
    this.#members = createMembers({
      ...shared,
      asking,
      lacksState,
      noted: (from, note) => this.#noted(from, note),
      outrun: (incarnation) => this.#outrun(incarnation),
    });
    const { send, retiring } = this.#members;
    this.#places = new ReceivingPlaces({ ...shared, send: (...about) => peers().sendNote(...about) });
    this.#time = new KeepingTime(shared);
    this.#due = createDue({
      ...shared,
      isRetired: (member) => retiring.isRetired(member),
      startOf: (peer) => peers().hearing.startOf(peer),
      maxInFlightOf: (member, incarnation) => this.#members.inFlightLimits.get(member, incarnation),
      places: this.#places,
      lost: () => {
        this.#callbacks.sending.attempts.lost += 1;
      },
      begun: () => this.#readiness.begun(),
    });
    const { scheduler, duties } = this.#due;
    this.#places.changed = () => scheduler.placesChanged();
    this.#callbacks = createSending({ ...shared, asking, scheduler });
    const { reporting, lease } = this.#callbacks;
    this.planner = shared.planner;
    this.tokens = new CheckingTokens({ ...shared, lease, confirm: () => replica.readBarrier() });
    this.#requests = new Requests({
      ...shared,
      asking,
      send,
      scheduler,
      duties,
      reporting,
      closedToWrites: () => closedToWrites(this.#state, this.#isAlone, this.#readiness.isUnheard),
      closedToReads: (consistency) =>
        closedToReads(this.#state, this.#isAlone, this.#readiness.isUnheard, replica.showsAll, consistency),
    });
    this.#observing = new Observing({ ...shared, send });
    this.#housekeeping = new Housekeeping({ ...shared, isTimeSure: () => this.#time.isSure });
    const isStopping = (): boolean => this.#stopping !== null;
    this.#mending = new Mending({ ...shared, scheduler, isStopping, send: (to, note) => send(to, measured(note)) });
    this.#life = createActor(nodeMachine, { inspect: (seen) => tracing.lived(seen) });
    this.#readiness = new Readiness({
      ...shared,
      ask: () => replica.readBarrier(),
      isReady: () => this.#state === 'serving',
      ready: () => this.#becomeReady(),
      lost: () => this.#life.send({ type: 'LEADER_LOST' }),
      unheard: () => parts.events.lifeChanged(this.health()),
    });
    this.#turning = {
      ...shared,
      time: this.#time,
      due: this.#due,
      places: this.#places,
      callbacks: this.#callbacks,
      requests: this.#requests,
      members: this.#members,
      housekeeping: this.#housekeeping,
      observing: this.#observing,
      lookIfReady: () => {
        if (this.#stopping === null) this.#readiness.look();
        this.#announce();
      },
    };
    parts.projection.onFailure(failed);
  }

  start(): void {
    const { events, replica, firstHousekeepingMs } = this.#shared;
    this.#life.subscribe(() => events.lifeChanged(this.health()));
    this.#life.start();
    this.#life.send({ type: 'OPENED' });
    replica.start();
    this.#housekeeping.begin(firstHousekeepingMs);
    this.#members.takingIn.begin();
  }

  /** Whether this node is its cluster: it is the only voter, and there are no other members. */
  get #isAlone(): boolean {
    const { voters, self, configuration } = this.#shared.core;
    return isSoleVoter(voters, self) && configuration.members.length === 1;
  }

  get #state(): NodeHealth['state'] {
    return this.#life.getSnapshot().value;
  }

  /** The id contains the instance and the incarnation, so no other start of any node uses it. */
  #nextAskId(): CommandId {
    this.#asks += 1;
    return `${this.#shared.core.self}/${this.#shared.identity.incarnation}/${this.#asks}` as CommandId;
  }

  /** Passes on to the parts of the node how consensus moves on. */
  #listener({ events }: NodeParts): ReplicaListener {
    return {
      turn: (time) => takeTurn(this.#turning, time),
      replaced: () => {
        this.#due.scheduler.claimer.rateHolders.replaced();
        this.#callbacks.sending.replaced();
        this.#observing.replaced();
      },
      roleChanged: (role, term, leader) => this.#roleChanged(role, term, leader),
      termStarted: () => this.#termStarted(),
      dropped: (from, cause) => events.dropped(from, cause),
      failed: (error) => this.fail(error),
    };
  }

  /** Passes on what another node says. */
  #noted(from: MemberId, note: OtherNote): void {
    switch (note.kind) {
      case 'ask':
        this.#requests.answering.take(from, note);
        return;
      case 'answer':
        this.#asking.answered(note);
        return;
      case 'trace-asked':
      case 'trace-told':
        this.#observing.traces.noted(from, note);
        return;
      case 'receiving':
        this.#places.heard(from, note);
        return;
      case 'state-asked':
      case 'state-told':
        this.#mending.noted(from, note);
        return;
    }
  }

  #roleChanged(role: RaftRole, term: number, leader: MemberId | null): void {
    const { leadership, events } = this.#shared;
    if (role !== 'leader') this.#due.duties.end();
    // A node that was removed does not hear who leads now. The last leader that it knew may even be itself.
    leadership.changed(role === 'removed' ? null : leader, term);
    this.#asking.leaderChanged();
    if (role === 'removed' && this.#state === 'serving') this.#life.send({ type: 'LEADER_LOST' });
    events.roleChanged(role, term);
  }

  /** This node leads, and may decide from now on. */
  #termStarted(): void {
    this.#shared.leadership.termBegun();
    this.#members.peers.tellNews();
    this.#requests.termBegun();
    this.#asking.leaderChanged();
    if (this.#stopping === null || !this.#isAlone) this.#due.duties.begin();
  }

  #becomeReady(): void {
    if (this.#state === 'recovering' && !this.#isOutrun) this.#life.send({ type: 'READY' });
    this.#announce();
  }

  /** A node that is still catching up would learn too late of what it is given to send. */
  #announce(): void {
    if (this.#state === 'serving' && this.#shared.leadership.elsewhere !== null) this.#members.announcing.look();
  }

  /** Something that this node depends on has failed, so it stops working. Reads may go on. */
  fail(error: Error): void {
    const kind = isBug(error) ? 'invariant' : 'storage';
    if (this.#state === 'storageFailed' || this.#state === 'halted') return;
    this.#cease();
    const reason = error instanceof StorageRefused ? `${error.message}. ${error.remedy}` : error.message;
    this.#life.send(kind === 'invariant' ? { type: 'INVARIANT_BROKEN', reason } : { type: 'STORAGE_FAILED', reason });
    this.#shared.events.failed(kind, error);
  }

  /**
   * Another process has run as this member and has promised things in its name, such as votes, that are not on this
   * disk. So this process promises nothing more, and the next start has no vote until it has caught up. Returns
   * false if the log could not persist that: a restart would then vote with a stale log.
   */
  #outrun(incarnation: number): boolean {
    const { core, log, startAbove } = this.#shared;
    this.#isOutrun = true;
    // Others have by now what this node holds, and it will not hear of that.
    this.#callbacks.sending.giveBackAhead(false);
    this.#cease();
    if (this.#state === 'serving') this.#life.send({ type: 'LEADER_LOST' });
    let mayRestart = false;
    try {
      if (!quorumNeedsAllVoters(core.voters)) log.markTailLost();
      mayRestart = true;
      startAbove(incarnation);
    } catch (error) {
      this.fail(error instanceof Error ? error : new Error(String(error)));
    }
    return mayRestart;
  }

  #cease(): void {
    this.#due.duties.end();
    this.#housekeeping.stop();
    this.#shared.replica.fail();
    this.#shared.leadership.ended();
    this.#requests.acknowledging.stop();
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #stop(): Promise<void> {
    const failed = this.#isOutrun || this.#state === 'storageFailed' || this.#state === 'halted';
    this.#life.send({ type: 'STOP' });
    await stopInOrder(
      {
        ...this.#shared,
        ...this.#callbacks,
        asking: this.#asking,
        members: this.#members,
        duties: this.#due.duties,
        scheduler: this.#due.scheduler,
        requests: this.#requests,
        feed: this.#observing.feed,
        housekeeping: this.#housekeeping,
      },
      { failed, alone: this.#isAlone, drained: () => this.#life.send({ type: 'DRAINED' }) },
    );
    this.#shared.closed();
    this.#life.stop();
  }

  settle: SchedulerNode['settle'] = (untilMs) => {
    this.#settling ??= new Settling({ ...this.#shared, ...this.#due, ...this.#callbacks });
    return this.#settling.settle(untilMs);
  };
  submit: SchedulerNode['submit'] = (command, asked) => this.#requests.writing.write(command, asked);
  submitMany: SchedulerNode['submitMany'] = (...about) => this.#requests.writingMany.write(...about);
  report: SchedulerNode['report'] = (...about) => this.#requests.jobReports.take(...about);
  rehearse: SchedulerNode['rehearse'] = (commands, { by }) => this.#requests.rehearse(commands, by);
  readTask: SchedulerNode['readTask'] = (...about) => this.#requests.reads.task(...about);
  listTasks: SchedulerNode['listTasks'] = (...about) => this.#requests.reads.tasks(...about);
  listExecutions: SchedulerNode['listExecutions'] = (...about) => this.#requests.reads.executions(...about);
  seenExecutions: SchedulerNode['seenExecutions'] = (...about) => this.#requests.reads.seenExecutions(...about);
  listDeadLetters: SchedulerNode['listDeadLetters'] = (...about) => this.#requests.reads.deadLetters(...about);
  listMissed: SchedulerNode['listMissed'] = (...about) => this.#requests.reads.missed(...about);
  readExecution: SchedulerNode['readExecution'] = (...about) => this.#requests.reads.execution(...about);
  seenTasks: SchedulerNode['seenTasks'] = (...about) => this.#requests.reads.seenTasks(...about);
  operate: SchedulerNode['operate'] = (operation, { by }, requestId) =>
    this.#requests.operating.operate(operation, by, requestId ?? this.#nextAskId());
  operateHere: SchedulerNode['operateHere'] = (operation, { by }, requestId, work) =>
    this.#requests.operating.operateHere(operation, by, requestId ?? this.#nextAskId(), work);
  targets: SchedulerNode['targets'] = () => this.#requests.targets.ask(null);
  retryTarget: SchedulerNode['retryTarget'] = (url) => this.#requests.targets.ask(url);
  calendars: SchedulerNode['calendars'] = () => {
    const { calendars = {}, calendarsChanged = {} } = this.#shared.meta();
    return { days: calendars, changing: Object.keys(calendarsChanged) };
  };
  healthChecks: SchedulerNode['healthChecks'] = () => this.#shared.meta().healthChecks ?? {};
  history: SchedulerNode['history'] = () => this.#shared.meta().history ?? [];
  operations: SchedulerNode['operations'] = () => this.#shared.meta().operations ?? [];
  compactLog: SchedulerNode['compactLog'] = () => this.#housekeeping.compactNow();
  backUp: SchedulerNode['backUp'] = () => this.#shared.backUp();
  changeMembers = (change: MembershipChange): Promise<ChangeOutcome> => this.#shared.replica.changeMembers(change);
  transferTo = (nodeId: NodeId): Promise<TransferOutcome> => this.#shared.replica.transferTo(nodeId);
  statistics: SchedulerNode['statistics'] = (window) =>
    this.#observing.statistics.read(window, this.#shared.clock.nowMs());
  traceOf: SchedulerNode['traceOf'] = (...about) => this.#observing.traces.of(...about);

  get feed(): EventFeed {
    return this.#observing.feed;
  }
  get overview(): Overview {
    return this.#requests.overview;
  }
  get tracing(): Tracing {
    return this.#shared.tracing;
  }
  /** Cluster time. */
  get nowMs(): number {
    return this.#shared.clock.nowMs();
  }
  /** How many nodes send callbacks to the same targets. */
  get sharing(): number {
    return this.#due.scheduler.sharing;
  }

  health(): NodeHealth {
    const { value, context } = this.#life.getSnapshot();
    const { laterStart, peers } = this.#members;
    const { hearing } = peers;
    const { isUnheard } = this.#readiness;
    const waiting = whyWaiting({ ...this.#shared, hearing, isUnheard, outrun: laterStart.inWords });
    const paused = this.#shared.meta().schedulingPaused === true ? [SCHEDULING_PAUSED] : [];
    const noticed = [paused, this.#time.warnings, this.#mending.warnings, hearing.warnings(this.#shared.core)];
    return healthOf(value, context.reason, waiting, ...noticed);
  }

  status(): ClusterStatus {
    return statusOf(this.#shared, this.#members.sightings);
  }

  metrics(): NodeMetrics {
    const { scheduler } = this.#due;
    const { sending } = this.#callbacks;
    return metricsOf({ ...this.#shared, feed: this.feed, mending: this.#mending, scheduler, sending });
  }

  queueMetrics(): readonly QueueMetrics[] {
    return selectQueueMetrics(this.#due.scheduler.queueStats(), this.#shared.clock.nowMs());
  }
}
