import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { SENDER_NODE } from '../../src/raft/types.ts';
import { call } from '../harness/call.ts';
import { type ChaosCluster, fetchNodeStatus, type Machine } from '../harness/chaos-cluster.ts';
import type { TcpProxy } from '../harness/tcp-proxy.ts';
import { sleep, until } from '../harness/wait.ts';
import { OBSERVATION_DELAY_MS } from './client.ts';
import { corruptLog } from './disk-corruption.ts';
import type { FaultTarget, PlannedFault } from './fault-plan.ts';
import type { TimeSpan } from './ledger.ts';

/** Injects the faults of a plan, and reverts them. */
export interface FaultInjector {
  /**
   * Injects a fault, and resolves when it has ended and been reverted. `onStart` is called with the affected node, or
   * with the reason why the fault was skipped.
   */
  inject(fault: PlannedFault, onStart: (subject: string) => void): Promise<void>;
}

export interface FaultInjectorOptions {
  readonly cluster: ChaosCluster;
  readonly log: (line: string) => void;
  readonly onViolation: (what: string) => void;
  /** Called when a fault hits the leader. */
  readonly onLeaderLost: () => void;
  /** Called when a fault has ended and the same node still leads. */
  readonly onLeaderKept: () => void;
  /**
   * Called with the period in which no callback may arrive: from the response to the pause until the resume request.
   */
  readonly onSchedulingPaused: (silence: TimeSpan) => void;
}

const RECOVERY_TIMEOUT_MS = 40_000;
const REFUSED_WITH_REMEDY = /xcron store|take this node's data|restore/;

function proxyOf({ node, proxy }: Machine): TcpProxy {
  if (proxy === null) throw new Error(`the wire of ${node.nodeId} cannot be cut`);
  return proxy;
}

export function createFaultInjector({
  cluster,
  log,
  onViolation,
  onLeaderLost,
  onLeaderKept,
  onSchedulingPaused,
}: FaultInjectorOptions): FaultInjector {
  /** The machines with an active fault. Each has at most one at a time. */
  const busy = new Set<Machine>();
  let brokerBusy = false;
  let clockBusy = false;

  async function choose(target: FaultTarget): Promise<Machine | null> {
    const free = (machines: readonly Machine[]): readonly Machine[] =>
      machines.filter((machine) => !busy.has(machine) && machine.node.isRunning);
    const leader = await cluster.leader();
    if (target === 'leader') return leader !== null && free([leader]).length === 1 ? leader : null;
    const others =
      target === 'sender node' ? cluster.senderNodes : cluster.voters.filter((machine) => machine !== leader);
    return free(others)[0] ?? null;
  }

  async function isLeader(machine: Machine): Promise<boolean> {
    return (await fetchNodeStatus(machine))?.role === 'leader';
  }

  /** Waits for a restarted node to be ready. The wait is bounded, because another fault may prevent readiness. */
  async function waitForRecovery(machine: Machine): Promise<boolean> {
    try {
      await until(
        () => cluster.isReady(machine),
        () => machine.node.nodeId,
        RECOVERY_TIMEOUT_MS,
      );
      return true;
    } catch {
      log(`${machine.node.nodeId} is not ready ${RECOVERY_TIMEOUT_MS / 1_000} s after it was started`);
      return false;
    }
  }

  /** Sends an operation to each running node until one executes it, because any of them may be partitioned. */
  async function tryOperation(verb: string, body: object): Promise<boolean> {
    for (const { node } of cluster.machines) {
      if (!node.isRunning) continue;
      const response = await call({ method: 'POST', url: `${node.url}/v1/cluster/${verb}`, body });
      if (response.kind === 'answered' && response.status === 200) return true;
      const why = response.kind === 'answered' ? `${response.status} ${String(response.value.detail)}` : response.why;
      log(`${verb} asked of ${node.nodeId}: ${why}`);
    }
    return false;
  }

  async function retryOperation(verb: string, body: object): Promise<void> {
    await until(
      () => tryOperation(verb, body),
      () => `${verb} is not done`,
      RECOVERY_TIMEOUT_MS,
    );
  }

  async function kill(machine: Machine, forMs: number): Promise<void> {
    if (await isLeader(machine)) onLeaderLost();
    await machine.node.stop('SIGKILL');
    await sleep(forMs);
    machine.node.start();
    await waitForRecovery(machine);
  }

  async function freeze(machine: Machine, forMs: number): Promise<void> {
    if (await isLeader(machine)) onLeaderLost();
    machine.node.freeze();
    await sleep(forMs);
    machine.node.thaw();
    if (await isLeader(machine)) onLeaderKept();
  }

  async function restartEach(): Promise<void> {
    for (const machine of cluster.machines) {
      const { status } = await machine.node.stop('SIGTERM');
      if (status !== 0) onViolation(`${machine.node.nodeId} exited from a graceful shutdown with status ${status}`);
      machine.node.start();
      await waitForRecovery(machine);
    }
  }

  /**
   * Returns another voter that is not ready, if there is one. If this machine also lost its directory, a three-node
   * cluster would lose its quorum permanently.
   */
  async function findOtherUnreadyVoter(machine: Machine): Promise<Machine | null> {
    for (const other of cluster.voters) if (other !== machine && !(await cluster.isReady(other))) return other;
    return null;
  }

  async function replace(machine: Machine): Promise<void> {
    await machine.node.stop('SIGKILL');
    await startEmpty(machine);
  }

  /** Follows the runbook for a lost node: starts it with an empty directory under the same node ID. */
  async function startEmpty(machine: Machine): Promise<void> {
    const { node } = machine;
    removeOwn(node.dataDirectory);
    node.isCorrupted = false;
    node.hasCorruptLog = false;
    node.start();
    await waitForMembership(machine);
  }

  /** Waits until the node's new instance is a member and the old instance has been removed. */
  async function waitForMembership(machine: Machine): Promise<void> {
    const { nodeId } = machine.node;
    const kind = cluster.voters.includes(machine) ? 'voter' : SENDER_NODE;
    const instances = async () =>
      (await fetchNodeStatus(machine))?.members.filter(({ node_id }) => node_id === nodeId) ?? [];
    await until(
      async () => {
        const members = await instances();
        return members.length === 1 && members[0]?.kind === kind && (await cluster.isReady(machine));
      },
      async () => `${nodeId} did not become a ${kind}: ${JSON.stringify(await instances())}`,
      RECOVERY_TIMEOUT_MS,
    );
  }

  async function corruptDisk(machine: Machine, fault: PlannedFault & { readonly kind: 'damage-disk' }): Promise<void> {
    const { node } = machine;
    if (await isLeader(machine)) onLeaderLost();
    await node.stop('SIGKILL');
    node.isCorrupted = true;
    log(`${node.nodeId}: ${corruptLog(node.dataDirectory, fault.how, fault.at)}`);
    node.start();
    await until(
      async () => !node.isRunning || (await cluster.isReady(machine)),
      () => `${node.nodeId} neither came back nor refused`,
      RECOVERY_TIMEOUT_MS,
    );
    if (node.isRunning) {
      node.isCorrupted = false;
      node.hasCorruptLog = true;
      return;
    }
    const end = node.takeUnexpectedExit();
    log(`${node.nodeId} refused its damaged log: ${end?.logTail.split('\n').at(-1) ?? ''}`);
    if (end?.status !== 74 || !REFUSED_WITH_REMEDY.test(end.logTail)) {
      onViolation(
        `${node.nodeId} ended with ${end?.status} on a damaged log and did not say what to do: ${end?.logTail}`,
      );
    }
    await until(
      async () => (await findOtherUnreadyVoter(machine)) === null,
      () => `${node.nodeId} cannot start empty: another voter is not ready`,
      RECOVERY_TIMEOUT_MS,
    );
    await startEmpty(machine);
  }

  async function pauseScheduling(forMs: number): Promise<void> {
    if (!(await tryOperation('pause', {}))) return;
    const fromMs = Date.now() + OBSERVATION_DELAY_MS;
    await sleep(forMs);
    onSchedulingPaused({ fromMs, untilMs: Date.now() });
    await retryOperation('resume', {});
  }

  async function injectOnMachine(machine: Machine, fault: PlannedFault): Promise<void> {
    switch (fault.kind) {
      case 'kill':
        return kill(machine, fault.forMs);
      case 'freeze':
        return freeze(machine, fault.forMs);
      case 'cut':
        if (await isLeader(machine)) onLeaderLost();
        proxyOf(machine).cut(fault.way);
        await sleep(fault.forMs);
        proxyOf(machine).heal();
        if (await isLeader(machine)) onLeaderKept();
        return;
      case 'reset':
        return proxyOf(machine).reset();
      case 'slow':
        proxyOf(machine).slow(fault.delayMs);
        await sleep(fault.forMs);
        return proxyOf(machine).heal();
      case 'shift-clock':
        clockBusy = true;
        try {
          machine.shiftClock(fault.byMs);
          await sleep(fault.forMs);
          return machine.shiftClock(0);
        } finally {
          clockBusy = false;
        }
      case 'drain': {
        const { nodeId } = machine.node;
        if (!(await tryOperation('drain', { node_id: nodeId }))) return;
        await sleep(fault.forMs);
        return retryOperation('undrain', { node_id: nodeId });
      }
      case 'replace':
        return replace(machine);
      case 'damage-disk':
        return corruptDisk(machine, fault);
    }
  }

  async function injectOnBroker(
    fault: PlannedFault & { readonly kind: 'kill-broker' | 'freeze-broker' },
  ): Promise<void> {
    const at = fault.forMs % cluster.brokers.length;
    const broker = cluster.brokers[at];
    if (broker === undefined) return;
    brokerBusy = true;
    try {
      if (fault.kind === 'kill-broker') {
        await broker.kill();
        await sleep(fault.forMs);
        await broker.start();
      } else {
        broker.freeze();
        await sleep(fault.forMs);
        broker.thaw();
      }
    } finally {
      brokerBusy = false;
    }
  }

  return {
    async inject(fault, onStart) {
      switch (fault.kind) {
        case 'kill-broker':
        case 'freeze-broker':
          if (brokerBusy) return onStart('skipped: a broker is down already');
          onStart('');
          return injectOnBroker(fault);
        case 'restart-each':
          onStart('');
          return restartEach();
        case 'transfer':
          onStart('');
          await tryOperation('transfer', {});
          return;
        case 'pause-scheduling':
          onStart('');
          return pauseScheduling(fault.forMs);
      }
      // Cluster time is the median of the voters' clocks. With three voters, it tolerates one wrong clock but not two.
      if (fault.kind === 'shift-clock' && clockBusy) return onStart('skipped: another clock is wrong already');
      const machine = await choose(fault.target);
      if (machine === null) return onStart(`skipped: no ${fault.target} is free`);
      const unready = fault.kind === 'replace' ? await findOtherUnreadyVoter(machine) : null;
      if (unready !== null) return onStart(`skipped: ${unready.node.nodeId} is not ready`);
      onStart(`${machine.node.nodeId} (${fault.target})`);
      busy.add(machine);
      try {
        await injectOnMachine(machine, fault);
      } finally {
        busy.delete(machine);
      }
    },
  };
}
