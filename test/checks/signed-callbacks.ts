import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { systemClock } from '../../src/lib/base/clock.ts';
import { createSecretStore } from '../../src/node/delivery/http/credentials/secrets.ts';
import { until } from '../harness/wait.ts';
import { createCallbackRequest, createTestSender, sendAndWait } from '../node/delivery/http/sender-fixture.ts';

/** The signing secret of all receivers in these checks. */
export const SECRET = Buffer.alloc(32, 5).toString('base64');
const OTHER_SECRET = Buffer.alloc(32, 6).toString('base64');

/** Sends real callbacks to a receiver, and asserts that it accepts only those signed with its secret. */
export async function assertAcceptsOnlySigned(t: TestContext, url: string, output: () => string): Promise<void> {
  const environment = { XCRON_SECRET_BILLING: `${OTHER_SECRET}\n${SECRET}`, XCRON_SECRET_OTHER: OTHER_SECRET };
  const secrets = createSecretStore({ clock: systemClock, directory: null, environment });
  const sender = createTestSender(t, { secrets });
  const statusOf = async (change: Parameters<typeof createCallbackRequest>[1]): Promise<number | string> => {
    const outcome = await sendAndWait(
      sender,
      createCallbackRequest(url, { body: '{"price": 1.0, "who": "Zoë"}', ...change }),
    );
    return outcome.kind === 'response' ? outcome.status : JSON.stringify(outcome);
  };
  assert.equal(await statusOf({ signature: 'billing', executionId: 'run-1' }), 204, output());
  assert.equal(await statusOf({ signature: 'billing', executionId: 'run-2', body: null }), 204, output());
  assert.equal(await statusOf({ signature: 'other' }), 401, output());
  assert.equal(await statusOf({}), 401, output());
  await until(() => output().includes('accepted run-1') && output().includes('accepted run-2'), output);
  assert.equal(output().match(/accepted/g)?.length, 2);
}
