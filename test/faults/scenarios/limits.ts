import { checkLimit, findAnomalies, findPeakRate, formatAnomalyCounts, listExamples } from '../delivery/checker.ts';
import { defineTasks, dueAt, STABLE_LEADER, withCluster } from '../delivery/fixture.ts';
import { startTarget } from '../delivery/target.ts';
import type { Scenario } from './scenario.ts';

const CONCURRENCY = 12;
const RATE_PER_SECOND = 10;
/** The manual promises about 80% of a per-second limit. */
const REACHED_RATE_MIN = 8;

export const limitsScenario: Scenario = {
  name: 'limits',
  goal: `no fault: a burst gets exactly its target's concurrency, and a slow target at least ${REACHED_RATE_MIN} of ${RATE_PER_SECOND} requests a second`,
  run: (context) =>
    withCluster(context, STABLE_LEADER, async ({ api, cleanup }) => {
      const busy = await startTarget(cleanup, 500);
      const slow = await startTarget(cleanup, 4_000);
      await api.operate('set-target', { url: busy.url, concurrency: CONCURRENCY });
      await api.operate('set-limit', { name: 'paced', rate: `${RATE_PER_SECOND}/s` });
      const due = dueAt(Date.now() + 3_000);
      const taskIds = await api.createTasks([
        ...defineTasks(200, busy.url, () => due),
        ...defineTasks(120, slow.url, () => ({ limit: 'paced' })),
      ]);
      const anomalies = findAnomalies(taskIds, await api.waitForRuns(), [...busy.requests, ...slow.requests]);
      const timesMs = slow.requests.map(({ receivedAtMs }) => receivedAtMs);
      const rate = ((timesMs.length - 1) * 1_000) / (Math.max(...timesMs) - Math.min(...timesMs));
      return {
        figure: `${taskIds.length} runs, ${formatAnomalyCounts(anomalies)}; at most ${busy.peakConcurrency} of ${CONCURRENCY} at once; ${rate.toFixed(1)} of ${RATE_PER_SECOND} a second`,
        met: busy.peakConcurrency === CONCURRENCY && rate >= REACHED_RATE_MIN,
        broken: [
          ...listExamples(anomalies),
          ...checkLimit("the target's concurrency", busy.peakConcurrency, CONCURRENCY),
          ...checkLimit('the rate limit', findPeakRate(slow.requests), RATE_PER_SECOND),
        ],
      };
    }),
};
