import { type CallResult, call } from '../../harness/call.ts';
import { DISTANT_CRON } from '../../harness/schedules.ts';
import { until } from '../../harness/wait.ts';
import { type Scenario, withScenarioFixture } from './scenario.ts';

const REFUSED_MS_MAX = 5_000;
const RECOVERY_TIMEOUT_MS = 60_000;
const TASK = { schedule: DISTANT_CRON, callback: { url: 'http://127.0.0.1:9/' } };

export const lostQuorumScenario: Scenario = {
  name: 'lost-majority',
  goal: `two nodes of three dead: writes return 503 with Retry-After in < ${REFUSED_MS_MAX} ms, the first of them perhaps 504, stale reads work, all recovers when one returns`,
  run: (context) =>
    withScenarioFixture(context, {}, async ({ cluster }) => {
      const [survivor, second, third] = cluster.voters;
      if (survivor === undefined || second === undefined || third === undefined) throw new Error('three are needed');
      const { url } = survivor.node;
      const create = (): Promise<CallResult> => call({ method: 'POST', url: `${url}/v1/tasks`, body: TASK });
      const created = await create();
      if (created.kind !== 'answered' || created.status !== 201) throw new Error('no task to read');
      const stalePath = `${url}/v1/tasks/${String(created.value.id)}?consistency=stale`;
      await Promise.all([second.node.stop('SIGKILL'), third.node.stop('SIGKILL')]);
      context.log(`killed ${second.node.nodeId} and ${third.node.nodeId}`);

      const broken: string[] = [];
      // A write that the leader accepted just before it lost its quorum may or may not be committed later, so "unknown"
      // is a correct response.
      const firstWrite = await create();
      await until(
        async () => !(await cluster.isReady(survivor)),
        () => 'the survivor still says that it is ready',
        RECOVERY_TIMEOUT_MS,
      );
      const writes = [await create(), await create(), await create()];
      for (const write of [firstWrite, ...writes]) {
        if (write.kind === 'answered') broken.push(`a write without a majority returned ${write.status}`);
      }
      const stale = await call({ method: 'GET', url: stalePath });
      const readsStale = stale.kind === 'answered' && stale.status === 200;
      const beganMs = performance.now();
      second.node.start();
      await until(
        async () => (await create()).kind === 'answered',
        () => 'no write is taken though two of three are there',
        RECOVERY_TIMEOUT_MS,
      );
      const recoveryMs = performance.now() - beganMs;
      const refused = writes.filter((write) => write.kind === 'refused');
      return {
        figure: `writes: at once ${describeResponse(firstWrite)}, then ${writes.map(describeResponse).join('; ')}; stale read ${describeResponse(stale)}; a write is taken ${recoveryMs.toFixed(0)} ms after one was started`,
        met:
          firstWrite.kind !== 'answered' &&
          firstWrite.tookMs < REFUSED_MS_MAX &&
          refused.length === writes.length &&
          refused.every(({ tookMs, retryAfter }) => tookMs < REFUSED_MS_MAX && retryAfter !== null) &&
          readsStale,
        broken,
      };
    }),
};

function describeResponse(response: CallResult): string {
  if (response.kind === 'answered') return String(response.status);
  if (response.kind === 'unknown') return `unknown (${response.why}) after ${response.tookMs.toFixed(0)} ms`;
  return `${response.why} after ${response.tookMs.toFixed(0)} ms, Retry-After ${response.retryAfter ?? 'missing'}`;
}
