import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ok, refused } from '../../../src/lib/base/result.ts';
import type { SecretStore } from '../../../src/node/delivery/http/credentials/secrets.ts';
import { createNotificationAppender, createTaskIdGenerator } from '../../../src/node/delivery/outcome-deciders.ts';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import { decideOutcome } from '../../../src/tasks/runs/outcome.ts';
import { responseOutcome, Scenario } from '../../tasks/scenario.ts';

const SECRETS: SecretStore = {
  read: (name, namespace) => (name === 'shared' || namespace === 'shop' ? ok(['value']) : refused('does not exist')),
};

/** Fails a run of this task, and returns the name of the secret that signs its alert. */
function getAlertSignature(fields: Partial<TaskDraft>): string | undefined {
  const given = new Scenario().create(fields);
  given.after(60_000).claim();
  const { task, nowMs } = given;
  const appendNotifications = createNotificationAppender(
    {
      clock: { nowMs: () => nowMs },
      recipientOf: () => ({ url: 'https://operator.example/' }),
      secrets: SECRETS,
    },
    createTaskIdGenerator({ meta: () => given.state.meta(), group: 0 }),
  );
  const [decision = assert.fail()] = decideOutcome(task, given.run(1), responseOutcome(400), { nowMs, random: 0 });
  const alert = appendNotifications(decision, task, given.run(1)).events.find((event) => event.type === 'TaskCreated');
  assert.ok(alert);
  return alert.definition.signature;
}

test('the secret of a task in a namespace signs the default alert only if it is shared', () => {
  assert.equal(getAlertSignature({ namespace: 'shop', signature: 'shared' }), 'shared');
  assert.equal(getAlertSignature({ namespace: 'shop', signature: 'own' }), undefined);
});

test('the default alert of a task without a namespace keeps its signature while the secret is missing', () => {
  assert.equal(getAlertSignature({ signature: 'missing' }), 'missing');
});
