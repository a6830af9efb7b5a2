import { describeClusterRecord } from '../../../src/api/admin/history.ts';
import { startSteppedCluster } from '../../harness/stepped-cluster.ts';

export const PROBLEM_URL = 'http://alerts.test/problems';

export async function start(t, voters, settings = {}) {
  const files = new Map();
  const settingsOf = (nodeId) => ({
    ...settings,
    onProblemUrl: PROBLEM_URL,
    presence: { restored: files.get(nodeId) ?? null, save: (presence) => files.set(nodeId, presence) },
  });
  const world = startSteppedCluster(voters, undefined, { settingsOf });
  const { cluster, clock } = world;
  t.after(world.stop);
  const settle = async () => {
    await world.waitUntilAllReady();
    await world.pass(2_500);
  };
  await settle();
  return {
    ...world,
    files,
    settle,
    async stall(ms) {
      clock.stall(ms);
      await settle();
    },
    async killAll(ms) {
      for (const node of cluster.nodes()) node.kill();
      clock.pass(ms);
      for (const nodeId of voters) cluster.restart(nodeId);
      await settle();
    },
    listDowntimes: () =>
      cluster
        .leader()
        .node.view('history')
        .map((record) => describeClusterRecord(record).why)
        .filter((why) => why?.includes('no working leader')),
    listAlerts: () => cluster.sent.map(({ request }) => JSON.parse(Buffer.from(request.body))),
  };
}
