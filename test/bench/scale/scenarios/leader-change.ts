import { randomUUID } from 'node:crypto';
import { Agent, request } from 'node:http';
import { sleep } from '../../../harness/wait.ts';
import { readMetric } from '../../measuring.ts';
import { startBenchCluster } from '../../own-servers.ts';
import { measureUsage, type ScaleScenario } from '../usage.ts';

const POLLS = 8_000;
/** How long the measurement continues after the transfer, while the polls move to the new leader. */
const SETTLE_MS = 4_000;

/** One leadership transfer among three nodes with idle polls. Each is from another worker, so that all of them wait. */
export const measure: ScaleScenario = async (cleanup, share) => {
  const nodes = await startBenchCluster(cleanup);
  const agent = new Agent({ keepAlive: true });
  let isRunning = true;
  cleanup.defer(() => {
    isRunning = false;
    agent.destroy();
  });
  let failures = 0;
  async function keepPolling(url: string, worker: string): Promise<void> {
    while (isRunning) {
      const status = await new Promise((resolve) => {
        const options = { method: 'POST', agent, headers: { 'content-type': 'application/json' } };
        request(`${url}/v1/receivers/idle/poll`, options, (response) => resolve(response.resume().statusCode))
          .on('error', resolve)
          .end(JSON.stringify({ id: randomUUID(), worker, take: 1, wait_ms: 25_000 }));
      });
      if (status !== 200) failures += 1;
      await sleep(status === 200 ? 50 : 1_000);
    }
  }
  const polls = Math.ceil(POLLS * share);
  for (let at = 0; at < polls; at += 1) {
    void keepPolling(nodes[at % nodes.length]?.url ?? '', `worker-${at}`);
    if (at % 100 === 99) await sleep(100);
  }
  await sleep(2_000);

  const readTerm = async () =>
    Math.max(...(await Promise.all(nodes.map(({ port }) => readMetric(port, 'xcron_term')))));
  const termBefore = await readTerm();
  const usages = nodes.map(measureUsage);
  const failuresBefore = failures;
  const startedAtMs = performance.now();
  const { status } = await fetch(`${nodes[0]?.url}/v1/cluster/transfer`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{}',
  });
  const tookMs = Math.round(performance.now() - startedAtMs);
  await sleep(SETTLE_MS);
  const used = usages.map((describe, at) => `${at === 0 ? 'former leader' : 'other node'}: ${describe()}`);
  const terms = (await readTerm()) - termBefore;
  return [
    `${polls} idle polls: the transfer returned ${status} after ${tookMs} ms`,
    `new terms: ${terms}, failed polls: ${failures - failuresBefore}`,
    ...used,
  ];
};
