import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseCrontab } from '../../../src/cli/cron/crontab.ts';
import { syncSchedules } from '../../../src/cli/cron/line-schedules.ts';
import { connect } from '../../../src/client/client.ts';
import { sampleTaskJson, startFakeNode } from '../cli-harness.ts';

test('a schedule that is refused during an upgrade does not change the settings of the next lines', async (t) => {
  const errors = [{ path: '/schedule', message: 'finish the upgrade first' }];
  const refusal = { status: 409, code: 'feature_level_too_low', title: '', detail: errors[0].message, errors };
  const created = [];
  const node = await startFakeNode(t, ({ method, body }) => {
    if (method === 'GET') return { status: 200, body: '{"items":[],"next_cursor":null}' };
    if (body.includes('+SAT')) return { status: 409, body: JSON.stringify(refusal) };
    created.push(JSON.parse(body));
    return { status: 201, body: sampleTaskJson() };
  });
  const text = 'MAILTO=ops@example.com\n0 9 12-18 * +SAT one\n@daily two';
  const { entries } = parseCrontab(text, { dialect: 'cron', mailto: true });
  const lines = entries.map((entry) => ({ ...entry, name: entry.command, location: `crontab:${entry.line}` }));
  const warnings = [];
  const context = {
    client: connect({ url: node.url }),
    app: 'host',
    namespace: null,
    log() {},
    warn: (message) => warnings.push(message),
  };
  await syncSchedules(context, { lines, timezone: 'UTC', unusablePaths: [] }, { mayChange: true, mayPrune: true });
  assert.deepEqual(
    created.map((task) => [task.name, task.misfire, task.start_within, task.on_failure?.url]),
    [['host:two', 'latest', '5m', 'mailto:ops@example.com']],
  );
  assert.match(warnings.join('\n'), /^crontab:2 is not registered as host:one: .*finish the upgrade first.*$/);
});
