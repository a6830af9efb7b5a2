import assert from 'node:assert/strict';
import { test } from 'node:test';
import { serveCluster } from '../../../harness/served-cluster.ts';
import { START_MS } from '../../../tasks/scenario.ts';

const MAIL_URL = 'mailto:ops@example.com';

test('below level 16, a test in a new channel is refused and names its field', async (t) => {
  const served = await serveCluster(['n1'], START_MS, undefined, { featureLevel: 15 });
  t.after(served.stop);
  const send = (body: object) => served.request('POST', '/v1/notifications/test', { json: body });
  assert.match((await send({ url: MAIL_URL })).text, /feature_level_too_low.*"\/url"/s);
  const url = 'http://chat.test/';
  assert.equal((await send({ url, format: 'chat' })).status, 202);
  for (const format of ['teams', 'telegram', 'dingtalk', 'wecom', 'feishu'])
    assert.match((await send({ url, format })).text, /feature_level_too_low.*"\/format"/s);
});

test('below level 16, a mail about a problem is logged once instead of sent', async (t) => {
  const logged: string[] = [];
  const disk = { freeBytes: 5e8, totalBytes: 1e10, stateBytes: 1e9 };
  const { clock, cluster, stop } = await serveCluster(['n1'], START_MS, undefined, {
    featureLevel: 15,
    events: { notificationUnsupported: (subject) => logged.push(subject) },
    settingsOf: () => ({ onProblemUrl: MAIL_URL, readHost: () => ({ disk, certificateExpiresAtMs: null }) }),
  });
  t.after(stop);
  await clock.advance(120_000);
  assert.deepEqual(logged, ['problem disk_nearly_full of n1 started']);
  assert.deepEqual(cluster.sent, []);
});
