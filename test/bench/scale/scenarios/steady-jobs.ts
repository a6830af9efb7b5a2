import { setTimeout as sleep } from 'node:timers/promises';
import { connect, defineJob } from '../../../../src/client/client.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import { readCpuSeconds, readFileBytes, readPeakMemoryBytes } from '../../aging/observed-node.ts';
import { createTempDir, startNodeIn } from '../../own-servers.ts';
import { countSockets, formatMb, type ScaleScenario } from '../usage.ts';

const JOBS_PER_SECOND = 500;
/** Request ids expire after ten minutes, so the state grows until then at any scale. */
const MINUTES = 15;
const TICK_MS = 100;
const PAYLOAD = { text: 'x'.repeat(89) };

/** Enqueues and runs jobs with a payload of 100 bytes and the shortest retention, and prints the sizes each minute. */
export const measure: ScaleScenario = async (cleanup, share) => {
  const directory = createTempDir(cleanup, 'steady-jobs');
  const node = await startNodeIn(cleanup, directory);
  const paths = groupPaths(directory);
  let sent = 0;
  let done = 0;
  const mail = defineJob<typeof PAYLOAD>('mail', {
    retention: '1m',
    run() {
      done += 1;
    },
  });
  const shop = connect({ url: node.url }).app('shop', { mail });
  const worker = await shop.work({ concurrency: 100 });
  cleanup.defer(() => worker.stop());

  const startedMs = performance.now();
  const elapsedSeconds = (): number => (performance.now() - startedMs) / 1_000;
  for (let minute = 1; minute <= MINUTES; minute += 1) {
    while (elapsedSeconds() < minute * 60) {
      const due = Math.floor(elapsedSeconds() * JOBS_PER_SECOND * share) - sent;
      sent += due;
      await Promise.all([sleep(TICK_MS), ...Array.from({ length: due }, () => shop.mail.enqueue(PAYLOAD))]);
    }
    const sizes = `state ${formatMb(readFileBytes(paths.state))}, log ${formatMb(readFileBytes(paths.log))}`;
    console.log(
      `steady-jobs: minute ${minute}: ${done} of ${sent} done, ${sizes}, peak memory ${formatMb(readPeakMemoryBytes(node))}`,
    );
  }
  const cpuUs = Math.round((readCpuSeconds(node) / done) * 1e6);
  return [`${cpuUs} µs of CPU time per job, including its deletion, and ${countSockets(node)} sockets`];
};
