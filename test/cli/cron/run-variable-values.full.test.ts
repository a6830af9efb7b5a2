import assert from 'node:assert/strict';
import { test } from 'node:test';
import { buildInvocation } from '../../../src/cli/cron/invocation.ts';
import { syncSchedules } from '../../../src/cli/cron/line-schedules.ts';
import { checkCrontabFile, listLines } from '../../../src/cli/cron/load-crontab.ts';
import { addRunVariables, listRunReferences } from '../../../src/cli/cron/run-variables.ts';
import { parseCrontabFile } from '../../../src/cli/import/crontab-parser.ts';
import { connect } from '../../../src/client/client.ts';
import { receive } from '../../../src/client/worker/receive.ts';
import type { ReceivedRun } from '../../../src/client/worker/worker-types.ts';
import { movableClock, startNode } from '../../../src/embedded/embedded.ts';
import { listUnknownVariables } from '../../../src/server/config/configuration.ts';
import { startServedNode } from '../served-node.ts';

function load(text: string) {
  const printed: string[] = [];
  const print = (message: string): void => void printed.push(message);
  const entries = checkCrontabFile('/crontab', text, { dialect: 'cron', users: false }, print) ?? [];
  const lines = listLines([{ path: '/crontab', text, modifiedAtMs: 0, entries }], print);
  return { lines, printed: printed.join('\n') };
}

/** Registers the lines, and returns the warnings. */
async function sync(url: string, text: string, timezone = 'UTC'): Promise<string> {
  const warnings: string[] = [];
  const warn = (message: string): void => void warnings.push(message);
  const context = { client: connect({ url }), app: 'cron', namespace: null, log() {}, warn };
  const crontab = { lines: load(text).lines, timezone, unusablePaths: [], fingerprint: '' };
  await syncSchedules(context, crontab, { mayChange: true, mayPrune: true });
  return warnings.join('\n');
}

test("a command's values equal those of the node, also around clock changes", async (t) => {
  // Nuuk skips from 23:00 to midnight, so that the run of the 27th starts on the 28th.
  for (const [zone, times, start, dates] of [
    ['America/Nuuk', '30 23', '2027-03-26T12:00:00Z', ['2027-03-26', '2027-03-27', '2027-03-28']],
    ['America/Nuuk', '30 23', '2027-10-29T12:00:00Z', ['2027-10-29', '2027-10-30', '2027-10-31']],
    ['America/Santiago', '0 0', '2027-09-03T12:00:00Z', ['2027-09-04', '2027-09-05', '2027-09-06']],
    ['Pacific/Auckland', '30 2', '2027-09-24T00:00:00Z', ['2027-09-25', '2027-09-26', '2027-09-27']],
  ] as const)
    await t.test(`${zone} from ${start}`, async (t) => {
      const clock = movableClock(start);
      const node = await startNode({ clock });
      const text = `RANDOM_DELAY=120\n${times} * * * echo $XCRON_RUN_DATE $XCRON_RUN_TIME $XCRON_RUN_UNIX\n`;
      const runs: ReceivedRun[] = [];
      const worker = receive({ url: node.url, name: 'cron' }, (run) => void runs.push(run));
      t.after(() => worker.stop().then(node.stop));
      assert.equal(await sync(node.url, text, zone), '');
      await worker.ready;
      await clock.advance('72h');
      const [line = assert.fail()] = load(text).lines;
      const values = runs.map((run) => addRunVariables(line, run, zone).variables);
      assert.deepEqual(
        values.map((one) => one.XCRON_RUN_DATE),
        dates,
      );
      assert.deepEqual(
        values.map((one) => `${one.XCRON_RUN_DATE} ${one.XCRON_RUN_TIME} ${one.XCRON_RUN_UNIX}`),
        runs.map(({ headers }) => headers['run-variables']),
      );
    });
});

test("the values follow CRON_TZ, replace those of the file and the runner, and reach another user's command", () => {
  const [line = assert.fail()] = load('CRON_TZ=Asia/Tokyo\nXCRON_RUN_DATE=file\n0 2 * * * dump\n').lines;
  const run = { id: '1-1', taskId: '1', nominalAt: new Date('2027-01-03T17:00:00Z') } as ReceivedRun;
  const dated = addRunVariables(line, run, 'UTC');
  const own = buildInvocation(dated, { dialect: 'cron' }, { XCRON_RUN_DATE: 'runner' }).env;
  const account = { name: 'ada', uid: 1_000, gid: 1_000, home: '/' };
  const { INVOCATION = '' } = buildInvocation({ ...dated, account }, { dialect: 'cron' }, {}).env;
  for (const env of [own, JSON.parse(INVOCATION).env])
    assert.deepEqual(
      [env.XCRON_RUN_DATE, env.XCRON_RUN_TIME, env.XCRON_RUN_UNIX],
      ['2027-01-04', '2027-01-03T17:00:00Z', '1798995600'],
    );
  assert.deepEqual(listUnknownVariables({ ...own, XCRON_RUN_DAY: '1' }), ['XCRON_RUN_DAY']);
});

test('a line depends on the variables that its command or its input names', () => {
  for (const [command, names] of [
    ['dump', []],
    [`dump \${XCRON_RUN_DATE\\%-*}`, ['date']],
    ['date -d @$XCRON_RUN_UNIX +\\%F', ['unix']],
    ['sh%echo $XCRON_RUN_TIME', ['time']],
    ['env | grep XCRON_RUN_', ['date', 'time', 'unix']],
  ] as const) {
    const { lines, printed } = load(`0 2 * * * ${command}\n`);
    assert.deepEqual([lines.map(listRunReferences), printed], [[names.map((name) => `\${run.${name}}`)], '']);
  }
});

test('a variable that would be empty is refused, also by an import', () => {
  for (const [text, message] of [
    ['@reboot dump $XCRON_RUN_DATE', /:1: @reboot has no run, so it cannot use XCRON_RUN_DATE$/],
    ['0 2 * * * dump $XCRON_RUN_DAY', /:1: XCRON_RUN_DAY is never set: the names are XCRON_RUN_DATE, /],
    ['0 2 * * * dump $XCRON_RUN_DATE_full.sql', /:1: XCRON_RUN_DATE_full is never set/],
  ] as const) {
    const { lines, printed } = load(text);
    assert.match(printed, message);
    assert.deepEqual(lines, []);
  }
  const { tasks, refused } = parseCrontabFile('0 2 * * * /bin/dump $XCRON_RUN_DATE\n0 3 * * * /bin/prune\n');
  assert.deepEqual(
    tasks.map(({ line }) => line),
    [2],
  );
  assert.deepEqual(refused, [{ line: 1, reason: 'only xcron cron sets XCRON_RUN_DATE: run this line with it' }]);
});

test("a line's task gains and loses its variables with the command, and a worker gets them only in headers", async (t) => {
  const { url, readTask } = await startServedNode(t, Date.UTC(2027, 0, 4, 1));
  for (const [argument, variables] of [
    ['', 'off'],
    ['$XCRON_RUN_DATE', 'all'],
    ['', 'off'],
  ]) {
    assert.equal(await sync(url, `# xcron: name=dump\n0 2 * * * dump ${argument}\n`), '');
    assert.equal((await readTask('cron:dump')).variables, variables);
  }
  assert.match(await sync(url, '# xcron: alert_after=2\n0 2 * * * dump $XCRON_RUN_DATE\n'), /can hide that failure/);
  const day = `\${run.date}`;
  const callback = { url: 'xcron://shop/dump', headers: { day } };
  for (const task of [
    { variables: 'url', callback },
    { variables: 'all', callback: { ...callback, headers: {} } },
    { variables: 'all', callback: { ...callback, body: { day } } },
    { variables: 'all', callback: { ...callback, url: `${callback.url}/${day}` } },
  ] as const)
    await assert.rejects(connect({ url }).create({ schedule: '@daily', ...task }), /applies only to HTTP callbacks/);
});
