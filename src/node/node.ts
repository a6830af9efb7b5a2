import { createActor } from 'xstate';
import { nodeMachine } from '../../machines/node.ts';
import { buildClusterStatus } from '../cluster/status.ts';
import {
  createNotificationAppender,
  createOutcomeDecider,
  createTaskIdGenerator,
} from '../delivery/outcome-deciders.ts';
import { isBug } from '../invariant.ts';
import { ClockMonitor } from '../leader/clock-monitor.ts';
import { Housekeeper } from '../leader/retention.ts';
import type { EventFeed } from '../observability/events/event-feed.ts';
import { collectMetrics } from '../observability/metrics.ts';
import { selectQueueMetrics } from '../observability/queue-metrics.ts';
import { Tracer } from '../observability/tracer.ts';
import { createRaftCore } from '../raft/core.ts';
import type { ChangeOutcome, MembershipChange, TransferOutcome } from '../raft/ports.ts';
import { isSoleVoter, quorumNeedsAllVoters } from '../raft/quorum.ts';
import type { RaftRole } from '../raft/role.ts';
import type { MemberId, NodeId } from '../raft/types.ts';
import { StateRepair } from '../recovery/online-repair.ts';
import { createClusterClock } from '../replication/cluster-clock.ts';
import { Leadership, ReadinessMonitor } from '../replication/leadership.ts';
import { RAFT_TIMINGS, readRaftStart } from '../replication/raft-start.ts';
import { Replica, type ReplicaListener } from '../replication/replica.ts';
import { LeaderClient } from '../rpc/leader-rpc.ts';
import { withSize } from '../rpc/messages.ts';
import { TargetHealth } from '../scheduler/breaker/target-health.ts';
import { ReceiverCapacity } from '../scheduler/limits/receiver-capacity.ts';
import { createCalendarPlanner } from '../scheduler/schedule-planner.ts';
import { TokenAuthenticator, type TokenVerifier } from '../service/token-authenticator.ts';
import { StorageRefused } from '../store/log/log-store.ts';
import type { CommandId } from '../tasks/command.ts';
import type { SchedulePlanner } from '../tasks/due-times.ts';
import type { ClusterStatus, NodeHealth, NodeMetrics, Overview, QueueMetrics, SchedulerNode } from './api.ts';
import type { SharedDeps } from './context.ts';
import { createDelivery, type Delivery } from './create-delivery.ts';
import { createMembers, type Members, type NonMembershipMessage } from './create-membership.ts';
import { Observability } from './create-observers.ts';
import { createScheduler, type SchedulerModule } from './create-scheduler.ts';
import { RequestServices } from './create-service.ts';
import type { NodeDeps } from './dependencies.ts';
import { buildHealth, describeRecoveryWait, readUnavailableReason, writeUnavailableReason } from './health.ts';
import { gracefulShutdown } from './shutdown.ts';
import { type TurnDeps, takeTurn } from './turn.ts';
import { IdleWaiter } from './wait-until-idle.ts';

const SCHEDULING_PAUSED_WARNING = 'all scheduling is paused, so no task runs: resume it with "xcron cluster resume"';

/**
 * The composition root of a running node. The constructor creates and wires the subsystems; the methods delegate to
 * them.
 */
export class Node implements SchedulerNode {
  readonly #shared: SharedDeps;
  readonly #leaderClient: LeaderClient;
  readonly #members: Members;
  readonly #clockMonitor: ClockMonitor;
  readonly #due: SchedulerModule;
  readonly #receiverCapacity: ReceiverCapacity;
  readonly #callbacks: Delivery;
  #idleWaiter: IdleWaiter | null = null;
  readonly #requests: RequestServices;
  readonly #observability: Observability;
  readonly #housekeeping: Housekeeper;
  readonly #stateRepair: StateRepair;
  readonly #readiness: ReadinessMonitor;
  readonly #turnDeps: TurnDeps;
  readonly tokens: TokenVerifier;
  readonly planner: SchedulePlanner;
  readonly #lifecycle;
  #rpcCount = 0;
  /** True once another process has run as this member, so that the peers ignore this process. */
  #isFenced = false;
  #stopping: Promise<void> | null = null;

  constructor(deps: NodeDeps) {
    const meta = () => deps.projection.entities.meta();
    const failed = (error: Error): void => this.fail(error);
    const core = createRaftCore(readRaftStart(deps), RAFT_TIMINGS);
    const clock = createClusterClock(deps.clock, () => core, meta().logTimeMs);
    const tracer = new Tracer(deps.identity.nodeId, clock);
    const peers = () => this.#members.peers;
    const replica = new Replica({ ...deps, core, clock, tracer, peers, listener: this.#createReplicaListener(deps) });
    const leadership = new Leadership(clock, core.self);
    const isSingleNode = (): boolean => this.#isSingleNode;
    const nextRpcId = (): CommandId => this.#nextRpcId();
    const taskIdAt = createTaskIdGenerator({ ...deps, meta });
    const health = new TargetHealth(isSingleNode);
    const appendNotifications = createNotificationAppender({ ...deps, core, clock, meta, health }, taskIdAt);
    const decideResult = createOutcomeDecider({ ...deps, core, clock, meta, health }, appendNotifications);
    const deciders = { taskIdAt, appendNotifications, decideResult, health };
    const shared = {
      ...deps,
      planner: createCalendarPlanner(deps.planner, () => meta().calendars),
      ...deciders,
      core,
      clock,
      tracer,
      replica,
      leadership,
      meta,
      isSingleNode,
      nextRpcId,
      failed,
    };
    this.#shared = shared;

    const leaderClient = new LeaderClient(clock, leadership, (to, message) => this.#members.send(to, message));
    this.#leaderClient = leaderClient;
    const lacksState = (): boolean => this.#stateRepair.lacksState;
    this.#members = createMembers({
      ...shared,
      leaderClient,
      lacksState,
      onMessage: (from, message) => this.#handleRpcMessage(from, message),
      fence: (incarnation) => this.#fence(incarnation),
    });
    const { send, drainer } = this.#members;
    this.#receiverCapacity = new ReceiverCapacity({ ...shared, send: (...args) => peers().sendRpc(...args) });
    this.#clockMonitor = new ClockMonitor(shared);
    this.#due = createScheduler({
      ...shared,
      isDraining: (member) => drainer.isDraining(member),
      reportedIncarnationOf: (peer) => peers().failureDetector.incarnationOf(peer),
      maxInFlightOf: (member, incarnation) => this.#members.inFlightLimits.get(member, incarnation),
      receiverCapacity: this.#receiverCapacity,
      onAttemptLost: () => {
        this.#callbacks.dispatcher.attempts.lost += 1;
      },
      onStarted: () => this.#readiness.onSchedulingStarted(),
    });
    const { scheduler, leader } = this.#due;
    this.#receiverCapacity.onChanged = () => scheduler.onWorkersChanged();
    this.#callbacks = createDelivery({ ...shared, leaderClient, scheduler });
    const { resultHandler, lease } = this.#callbacks;
    this.planner = shared.planner;
    this.tokens = new TokenAuthenticator({ ...shared, lease, confirm: () => replica.readBarrier() });
    this.#requests = new RequestServices({
      ...shared,
      leaderClient,
      send,
      scheduler,
      leader,
      resultHandler,
      writeUnavailableReason: () =>
        writeUnavailableReason(this.#state, this.#isSingleNode, this.#readiness.isLeaderUnresponsive),
      readUnavailableReason: (consistency) =>
        readUnavailableReason(
          this.#state,
          this.#isSingleNode,
          this.#readiness.isLeaderUnresponsive,
          replica.hasLatestState,
          consistency,
        ),
    });
    this.#observability = new Observability({ ...shared, send });
    this.#housekeeping = new Housekeeper({ ...shared, isClockReliable: () => this.#clockMonitor.isReliable });
    const isStopping = (): boolean => this.#stopping !== null;
    this.#stateRepair = new StateRepair({
      ...shared,
      scheduler,
      isStopping,
      send: (to, message) => send(to, withSize(message)),
    });
    this.#lifecycle = createActor(nodeMachine, { inspect: (event) => tracer.recordLifecycle(event) });
    this.#readiness = new ReadinessMonitor({
      ...shared,
      readBarrier: () => replica.readBarrier(),
      isReady: () => this.#state === 'serving',
      onReady: () => this.#becomeReady(),
      onLeaderLost: () => this.#lifecycle.send({ type: 'LEADER_LOST' }),
      onLeaderUnresponsive: () => deps.events.healthChanged(this.health()),
    });
    this.#turnDeps = {
      ...shared,
      clockMonitor: this.#clockMonitor,
      due: this.#due,
      receiverCapacity: this.#receiverCapacity,
      callbacks: this.#callbacks,
      requests: this.#requests,
      members: this.#members,
      housekeeping: this.#housekeeping,
      observability: this.#observability,
      pollReadiness: () => {
        if (this.#stopping === null) this.#readiness.poll();
        this.#announceIncarnation();
      },
    };
    deps.projection.onFailure(failed);
  }

  start(): void {
    const { events, replica, firstHousekeepingMs } = this.#shared;
    this.#lifecycle.subscribe(() => events.healthChanged(this.health()));
    this.#lifecycle.start();
    this.#lifecycle.send({ type: 'OPENED' });
    replica.start();
    this.#housekeeping.start(firstHousekeepingMs);
    this.#members.joinHandler.start();
  }

  /** Whether this is a single-node cluster: this node is the only voter and the only member. */
  get #isSingleNode(): boolean {
    const { voters, self, configuration } = this.#shared.core;
    return isSoleVoter(voters, self) && configuration.members.length === 1;
  }

  get #state(): NodeHealth['state'] {
    return this.#lifecycle.getSnapshot().value;
  }

  /** Returns a globally unique RPC id. The id contains this node's instance and incarnation. */
  #nextRpcId(): CommandId {
    this.#rpcCount += 1;
    return `${this.#shared.core.self}/${this.#shared.identity.incarnation}/${this.#rpcCount}` as CommandId;
  }

  /** Creates the listener that forwards Raft events to the subsystems. */
  #createReplicaListener({ events }: NodeDeps): ReplicaListener {
    return {
      turn: (timeInput) => takeTurn(this.#turnDeps, timeInput),
      replaced: () => {
        this.#due.scheduler.claimer.rateOwners.onSnapshotInstalled();
        this.#callbacks.dispatcher.onSnapshotInstalled();
        this.#observability.onStateReplaced();
      },
      roleChanged: (role, term, leader) => this.#roleChanged(role, term, leader),
      termStarted: () => this.#termStarted(),
      dropped: (from, cause) => events.messageDropped(from, cause),
      failed: (error) => this.fail(error),
    };
  }

  /** Routes an RPC message from another node to its handler. */
  #handleRpcMessage(from: MemberId, message: NonMembershipMessage): void {
    switch (message.kind) {
      case 'ask':
        this.#requests.rpcServer.handleRequest(from, message);
        return;
      case 'answer':
        this.#leaderClient.handleResponse(message);
        return;
      case 'trace-asked':
      case 'trace-told':
        this.#observability.traces.handleMessage(from, message);
        return;
      case 'receiving':
        this.#receiverCapacity.onReport(from, message);
        return;
      case 'state-asked':
      case 'state-told':
        this.#stateRepair.handleMessage(from, message);
        return;
    }
  }

  #roleChanged(role: RaftRole, term: number, leader: MemberId | null): void {
    const { leadership, events } = this.#shared;
    if (role !== 'leader') this.#due.leader.stop();
    // A removed node gets no updates on the leader. Its last known leader may even be itself.
    leadership.setLeader(role === 'removed' ? null : leader, term);
    this.#leaderClient.leaderChanged();
    if (role === 'removed' && this.#state === 'serving') this.#lifecycle.send({ type: 'LEADER_LOST' });
    events.roleChanged(role, term);
  }

  /** Called when this node is the leader and may start making decisions. */
  #termStarted(): void {
    this.#shared.leadership.onTermStarted();
    this.#members.peers.flushCommitNotifications();
    this.#requests.onTermStarted();
    this.#leaderClient.leaderChanged();
    if (this.#stopping === null || !this.#isSingleNode) this.#due.leader.start();
  }

  #becomeReady(): void {
    if (this.#state === 'recovering' && !this.#isFenced) this.#lifecycle.send({ type: 'READY' });
    this.#announceIncarnation();
  }

  /**
   * Registers this incarnation only once the node is serving: while catching up, it would learn of its claims too late.
   */
  #announceIncarnation(): void {
    if (this.#state === 'serving' && this.#shared.leadership.remoteLeader !== null) this.#members.announcer.poll();
  }

  /** Stops the node after one of its dependencies has failed. Reads may continue. */
  fail(error: Error): void {
    const kind = isBug(error) ? 'invariant' : 'storage';
    if (this.#state === 'storageFailed' || this.#state === 'halted') return;
    this.#halt();
    const reason = error instanceof StorageRefused ? `${error.message}. ${error.remedy}` : error.message;
    this.#lifecycle.send(
      kind === 'invariant' ? { type: 'INVARIANT_BROKEN', reason } : { type: 'STORAGE_FAILED', reason },
    );
    this.#shared.events.failed(kind, error);
  }

  /**
   * Fences this process. A duplicate has run as this member and made promises, such as votes, that are not on this
   * disk. This process therefore makes no more promises, and the next incarnation cannot vote until it has caught up.
   * Returns false if the log could not persist this: a restart would then vote with a stale log.
   */
  #fence(incarnation: number): boolean {
    const { core, log, setIncarnationFloor } = this.#shared;
    this.#isFenced = true;
    // This node's preclaims have been reassigned by now, and it will not be informed.
    this.#callbacks.dispatcher.returnUnsentClaims(false);
    this.#halt();
    if (this.#state === 'serving') this.#lifecycle.send({ type: 'LEADER_LOST' });
    let mayRestart = false;
    try {
      if (!quorumNeedsAllVoters(core.voters)) log.markTailLost();
      mayRestart = true;
      setIncarnationFloor(incarnation);
    } catch (error) {
      this.fail(error instanceof Error ? error : new Error(String(error)));
    }
    return mayRestart;
  }

  #halt(): void {
    this.#due.leader.stop();
    this.#housekeeping.stop();
    this.#shared.replica.fail();
    this.#shared.leadership.stop();
    this.#requests.changeBarrier.stop();
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #stop(): Promise<void> {
    const failed = this.#isFenced || this.#state === 'storageFailed' || this.#state === 'halted';
    this.#lifecycle.send({ type: 'STOP' });
    await gracefulShutdown(
      {
        ...this.#shared,
        ...this.#callbacks,
        leaderClient: this.#leaderClient,
        members: this.#members,
        leader: this.#due.leader,
        scheduler: this.#due.scheduler,
        requests: this.#requests,
        feed: this.#observability.feed,
        housekeeping: this.#housekeeping,
      },
      { failed, isSingleNode: this.#isSingleNode, onDrained: () => this.#lifecycle.send({ type: 'DRAINED' }) },
    );
    this.#shared.onClosed();
    this.#lifecycle.stop();
  }

  waitUntilIdle: SchedulerNode['waitUntilIdle'] = (untilMs) => {
    this.#idleWaiter ??= new IdleWaiter({ ...this.#shared, ...this.#due, ...this.#callbacks });
    return this.#idleWaiter.waitUntilIdle(untilMs);
  };
  submit: SchedulerNode['submit'] = (command, context) => this.#requests.commandRouter.write(command, context);
  submitMany: SchedulerNode['submitMany'] = (...args) => this.#requests.bulkCommandRouter.write(...args);
  report: SchedulerNode['report'] = (...args) => this.#requests.jobReports.handleReport(...args);
  dryRun: SchedulerNode['dryRun'] = (commands, { by }) => this.#requests.dryRun(commands, by);
  readTask: SchedulerNode['readTask'] = (...args) => this.#requests.queries.readTask(...args);
  listTasks: SchedulerNode['listTasks'] = (...args) => this.#requests.queries.listTasks(...args);
  listExecutions: SchedulerNode['listExecutions'] = (...args) => this.#requests.queries.listExecutions(...args);
  listVisibleExecutions: SchedulerNode['listVisibleExecutions'] = (...args) =>
    this.#requests.queries.listVisibleExecutions(...args);
  listDeadLetters: SchedulerNode['listDeadLetters'] = (...args) => this.#requests.queries.deadLetters(...args);
  listMissed: SchedulerNode['listMissed'] = (...args) => this.#requests.queries.listMissed(...args);
  readExecution: SchedulerNode['readExecution'] = (...args) => this.#requests.queries.readExecution(...args);
  readTaskViews: SchedulerNode['readTaskViews'] = (...args) => this.#requests.queries.readTaskViews(...args);
  operate: SchedulerNode['operate'] = (operation, { by }, requestId) =>
    this.#requests.adminService.operate(operation, by, requestId ?? this.#nextRpcId());
  operateLocally: SchedulerNode['operateLocally'] = (operation, { by }, requestId, work) =>
    this.#requests.adminService.operateLocally(operation, by, requestId ?? this.#nextRpcId(), work);
  targets: SchedulerNode['targets'] = () => this.#requests.targets.query(null);
  retryTarget: SchedulerNode['retryTarget'] = (url) => this.#requests.targets.query(url);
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
    this.#observability.statistics.read(window, this.#shared.clock.nowMs());
  readTrace: SchedulerNode['readTrace'] = (...args) => this.#observability.traces.read(...args);

  get feed(): EventFeed {
    return this.#observability.feed;
  }
  get overview(): Overview {
    return this.#requests.overview;
  }
  get tracer(): Tracer {
    return this.#shared.tracer;
  }
  /** The current cluster time. */
  get nowMs(): number {
    return this.#shared.clock.nowMs();
  }
  /** The number of nodes that send callbacks to the same targets. */
  get sharing(): number {
    return this.#due.scheduler.senderCount;
  }

  health(): NodeHealth {
    const { value, context } = this.#lifecycle.getSnapshot();
    const { duplicateMonitor, peers } = this.#members;
    const { failureDetector } = peers;
    const { isLeaderUnresponsive } = this.#readiness;
    const waiting = describeRecoveryWait({
      ...this.#shared,
      failureDetector,
      isLeaderUnresponsive,
      fencedReason: duplicateMonitor.description,
    });
    const paused = this.#shared.meta().schedulingPaused === true ? [SCHEDULING_PAUSED_WARNING] : [];
    const warningLists = [
      paused,
      this.#clockMonitor.warnings,
      this.#stateRepair.warnings,
      failureDetector.warnings(this.#shared.core),
    ];
    return buildHealth(value, context.reason, waiting, ...warningLists);
  }

  status(): ClusterStatus {
    return buildClusterStatus(this.#shared, this.#members.peerStatuses);
  }

  metrics(): NodeMetrics {
    const { scheduler } = this.#due;
    const { dispatcher } = this.#callbacks;
    return collectMetrics({ ...this.#shared, feed: this.feed, stateRepair: this.#stateRepair, scheduler, dispatcher });
  }

  queueMetrics(): readonly QueueMetrics[] {
    return selectQueueMetrics(this.#due.scheduler.queueStats(), this.#shared.clock.nowMs());
  }
}
