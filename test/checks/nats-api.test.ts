/** Runs the examples of docs/nats-api.md and of its guide with the real `nats` command, against three nodes. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { delimiter } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { ADMIN_OPERATIONS } from '../../src/api/admin/operations.ts';
import { extractCodeBlocks } from '../e2e/docs-commands.ts';
import { createTask } from '../harness/client.ts';
import { type NatsCluster, openNatsCluster } from '../harness/nats-cluster.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { until } from '../harness/wait.ts';
import { readProjectFile } from '../support/project-files.ts';
import { ensureNatsCli, missingNatsCliReason } from './nats-cli.ts';

const NODES = ['n1', 'n2', 'n3'];
const REFERENCE = readProjectFile('docs/nats-api.md');
const GUIDE = readProjectFile('docs/high-availability.md');
const EXAMPLES = [...REFERENCE.matchAll(/```sh\n(.+)\n```\n\n```json\n([^`]+)```/g)];

const findBlock = (page: string, text: string): string =>
  extractCodeBlocks(page).find(({ source }) => source.includes(text))?.source ?? assert.fail(`no block has ${text}`);

describe('the NATS examples', { skip: missingNatsCliReason() }, () => {
  let cluster: NatsCluster;
  let env: NodeJS.ProcessEnv;

  const run = async (source: string): Promise<string> =>
    (await promisify(execFile)('bash', ['--norc', '-euc', source], { env })).stdout;
  /** The command exits with 0 whatever happens, so only the replies show the outcome. */
  const request = async (source: string): Promise<readonly { readonly node_id: string; readonly ok: boolean }[]> =>
    ((await run(source)).match(/^\{.*/gm) ?? []).map((line) => JSON.parse(line));

  async function waitForStatusOf(nodeIds: readonly string[]): Promise<void> {
    let answered: readonly string[] = [];
    await until(
      async () => {
        const replies = await request(findBlock(GUIDE, 'read.all.status'));
        answered = replies.filter(({ ok }) => ok).map(({ node_id }) => node_id);
        return answered.toSorted().join() === nodeIds.join();
      },
      () => `these nodes answered: ${answered.join(', ')}`,
    );
  }

  before(async () => {
    const PATH = [ensureNatsCli(), process.env.PATH].join(delimiter);
    cluster = await openNatsCluster(NODES);
    // With another home directory, the command cannot select a context of the user.
    env = { PATH, HOME: cluster.directoryOf('home'), NATS_URL: cluster.nats.url, NATS_TIMEOUT: '60s' };
    const task = { key: 'report', schedule: DISTANT_CRON, callback: { url: 'xcron://reports/daily' } };
    await createTask(cluster.node('n1').url, task);
    await waitForStatusOf(NODES);
  });
  after(() => cluster.close());

  test('every request of the reference is shown with a reply', () => {
    assert.ok(EXAMPLES.length >= ADMIN_OPERATIONS.length);
    assert.equal(EXAMPLES.length, REFERENCE.match(/^nats request /gm)?.length);
  });

  test('the service is listed', async () => assert.match(await run(findBlock(REFERENCE, 'nats micro')), /xcron/));

  for (const [, command = '', reply = ''] of EXAMPLES) {
    test(command, async () => {
      await cluster.leader();
      const replies = await request(command);
      assert.partialDeepStrictEqual(replies, [JSON.parse(reply)], `the replies are ${JSON.stringify(replies)}`);
    });
  }

  test("a repetition of the guide's change does not undo a later one", async () => {
    const block = findBlock(GUIDE, 'request_id').trim();
    const undrain = `nats request xcron.demo.ops.admin.undrain '{"node_id":"n3"}'`;
    const replies = await request([block, undrain, block.split('\n').at(-1), undrain].join('\n'));
    const changed = (changed: boolean) => ({ ok: true, result: { changed } });
    assert.partialDeepStrictEqual(replies, [changed(true), changed(true), { ok: true }, changed(false)]);
  });

  test("the guide's request to all nodes is answered beside a frozen node", async () => {
    cluster.node('n3').process.kill('SIGSTOP');
    await waitForStatusOf(['n1', 'n2']);
  });
});
