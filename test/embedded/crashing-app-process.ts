import { setTimeout } from 'node:timers/promises';
import { receive } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';

/** An application with an embedded node and a job that kills the process. It prints the run once that has ended. */

const [dataDir, url, startsAt] = process.argv.slice(2);
const crash = (): void => void process.kill(process.pid, 'SIGKILL');
const clock = movableClock(startsAt);
const node = await startNode({ dataDir, clock, receivers: { handler: crash } });
const [existing] = await Array.fromAsync(node.client.list());
const { id } =
  existing ?? (await node.client.create({ schedule: '@yearly', callback: { url }, retry: { attempts: 1 } }));
if (existing === undefined) await node.client.run(id);
// This skips the lease of the lost attempt, and the delay of its retry.
await clock.advance('2m');
receive({ url: node.url, name: 'worker' }, crash);
for (;;) {
  const [run] = await Array.fromAsync(node.client.executions(id));
  if (run?.ended_at) {
    console.log(JSON.stringify(run));
    process.exit();
  }
  await setTimeout(10);
}
