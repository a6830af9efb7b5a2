import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTaskIdGenerator } from '../../../../src/node/delivery/outcome-deciders.ts';
import { OutageNotifier } from '../../../../src/node/leader/alerts/outage-notifier.ts';
import {
  BACKLOG_NOTIFY_AFTER_MS,
  BACKLOG_RECIPIENTS_MAX,
  OUTAGE_NOTIFICATION_INTERVAL_MS,
} from '../../../../src/node/leader/limits.ts';
import { NOTIFICATION_TAG } from '../../../../src/tasks/notifications/notification-tag.ts';
import { CHAT, GroupScenario } from '../../../tasks/notifications/group-scenario.ts';

const MAIL = { url: 'mailto:ops@example.com' };
const TEAMS = { ...CHAT, format: 'teams' };

class Backlogs extends GroupScenario {
  readonly #runs: object[] = [];
  readonly #notifier = new OutageNotifier({
    clock: { nowMs: () => this.nowMs },
    identity: { nodeId: 'n1' },
    meta: () => this.state.meta(),
    failureGroups: this.groups,
    health: { isLeading: true, outages: [] },
    watchList: { list: () => this.#runs },
    replica: {
      core: { configuration: { members: [], featureLevel: this.version } },
      propose: (decision, settle) => settle({ kind: this.commit(decision)[0] ? 'applied' : 'rejected' }),
    },
    taskIdAt: createTaskIdGenerator({ meta: () => this.state.meta(), group: 0 }),
  });

  /** Adds a target for which one run of each owner has waited long enough for an alert. */
  async addTarget(...owners: { receiver?: object; namespace?: string; tags?: string[] }[]): Promise<void> {
    const sinceMs = this.nowMs - BACKLOG_NOTIFY_AFTER_MS;
    const name = `https://app${this.#runs.length}.example`;
    const target = { name, state: 'down', sinceMs, reason: 'refused', notified: new Set() };
    for (const { receiver = MAIL, tags = [], namespace = 'shop' } of owners) {
      const alarm = { receiver, labels: { namespace, tags } };
      this.#runs.push({ target, alarm, waitingSinceMs: sinceMs, scheduledAtMs: sinceMs });
    }
    await this.poll();
  }

  async poll(): Promise<void> {
    this.after(OUTAGE_NOTIFICATION_INTERVAL_MS);
    await this.#notifier.run();
  }
}

test('each namespace gets five backlog alerts and its own summary, which no token for a tag can read', async () => {
  const given = new Backlogs();
  for (let target = 0; target < 7; target += 1)
    await given.addTarget({ namespace: 'a', tags: ['own'] }, { namespace: 'b', tags: ['own'] });
  assert.deepEqual(
    given.bodies.slice(10).map(({ text }) => text.split('\n')[0]),
    ['2 more targets have waiting runs in namespace a', '2 more targets have waiting runs in namespace b'],
  );
  for (const { definition } of given.notifications.slice(10)) assert.deepEqual(definition.tags, [NOTIFICATION_TAG]);
});

test('a backlog summary does not take the alerts of another recipient', async () => {
  const given = new Backlogs();
  for (let target = 0; target < 6; target += 1) await given.addTarget({ receiver: TEAMS });
  for (const other of [{ url: `${CHAT.url}/2` }, { format: 'wecom' }, { headers: { to: 'b' } }, { signature: 'b' }])
    await given.addTarget({ receiver: { ...TEAMS, ...other } });
  assert.equal(given.notifications.length, 10);
});

test('a backlog whose summary was cancelled is reported in a new one', async () => {
  const given = new Backlogs();
  for (let target = 0; target < 6; target += 1) await given.addTarget({});
  given.taskId = given.notifications[5].taskId;
  assert.equal(given.when({ type: 'CancelTask', taskId: given.taskId, version: null }), null);
  await given.addTarget({});
  await given.poll();
  assert.match(given.texts[6], /^1 more target.*app6\.example/s);
});

test('a backlog alert has only the tags that all its runs share', async () => {
  const given = new Backlogs();
  await given.addTarget({ tags: ['a', 'shared'] }, { tags: ['b', 'shared'] });
  assert.deepEqual(given.notifications[0].definition.tags, [NOTIFICATION_TAG, 'shared']);
});

test('one outage alerts a limited number of recipients', async () => {
  const given = new Backlogs();
  await given.addTarget(...Array.from({ length: BACKLOG_RECIPIENTS_MAX + 1 }, (_, at) => ({ namespace: `n${at}` })));
  await given.poll();
  assert.equal(given.notifications.length, BACKLOG_RECIPIENTS_MAX);
});
