import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitFor } from '../../../../harness/wait.ts';
import { setUp } from './credential-node-fixture.ts';

for (const [when, wait, waiting] of [
  ['@every 2h', '180m', false],
  ['now', '60m', true],
] as const)
  test(`a task that is due "${when}" alerts after an hour without a token`, async (t) => {
    const { node, state, billing, origin, create } = await setUp(t);
    state.isLoginDown = true;
    await create('sync', 200, { schedule: when, on_failure: { url: origin, waiting } });
    await node.clock.advance(wait);
    // The backlog is checked on a real timer, and only between the attempts of a run.
    const hasAlerted = async (): Promise<boolean> => {
      await node.clock.advance('1s');
      return billing.received.length > 0;
    };
    await waitFor(hasAlerted, () => 'no alert');
    const alerts = billing.received.map(({ body }) => String(body));
    assert.equal(alerts.length, 1, alerts.join('\n'));
    assert.match(alerts.join(), /token_unavailable/);
  });
