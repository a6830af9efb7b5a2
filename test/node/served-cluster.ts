import { type Ask, type Serving, serving, type Told } from '../http/serving.ts';
import { createManualClock, type ManualClock } from '../sim/year/leaping-clock.ts';
import { type ClusterNode, type MemoryCluster, startMemoryCluster } from './memory-cluster.ts';

/** A cluster in memory with the HTTP API in front of each node. Its clock leaps, so that weeks take no time. */
export interface ServedCluster {
  readonly cluster: MemoryCluster;
  readonly clock: ManualClock;
  /** Asks the leader, and after `loseLeader` one that did not lead before. */
  ask(method: Parameters<Serving['ask']>[0], path: string, options?: Ask): Promise<Told>;
  /** Kills the leader. Resolves when there is another one, and the killed node runs again. */
  loseLeader(): Promise<void>;
  /** Leaps to this time. What fell due meanwhile is sent afterwards. */
  until(atMs: number): Promise<void>;
  stop(): Promise<void>;
}

export async function serveCluster(names: readonly string[], fromMs: number, token?: string): Promise<ServedCluster> {
  const clock = createManualClock(fromMs);
  const cluster = startMemoryCluster(names, clock);
  const servers = new WeakMap<ClusterNode, Serving>();
  const leader = async (): Promise<ClusterNode> => {
    for (;;) {
      const found = cluster.leader();
      if (found !== undefined) return found;
      await clock.advance(10);
    }
  };
  let asked = await leader();
  return {
    cluster,
    clock,
    async ask(method, path, options) {
      const served = servers.get(asked) ?? serving({ node: asked.node, clock, token: token ?? null });
      servers.set(asked, served);
      let isThere = false;
      const answer = served.ask(method, path, options).finally(() => {
        isThere = true;
      });
      while (!isThere) await clock.advance(1);
      return answer;
    },
    async loseLeader() {
      const lost = await leader();
      lost.kill();
      if (names.length === 1) cluster.restart(lost.nodeId);
      const next = await leader();
      if (names.length > 1) cluster.restart(lost.nodeId);
      asked = cluster.nodes().find((node) => node.nodeId !== lost.nodeId && node !== next) ?? next;
    },
    async until(atMs) {
      await clock.jump(Math.max(0, atMs - clock.nowMs()));
      await leader();
      await clock.advance(5_000);
    },
    async stop() {
      for (const node of cluster.nodes()) node.kill();
      await clock.advance(0);
    },
  };
}
