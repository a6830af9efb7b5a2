import { test } from 'node:test';
import { createTask } from '../harness/client.ts';
import { startMockRelay } from '../harness/mock-relay.ts';
import { openInProcessCluster } from '../harness/nats-cluster.ts';
import { openSink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';

test('another node sends the mail if the leader has no relay', async (t) => {
  const relay = await startMockRelay(t);
  const sink = await openSink(() => ({ status: 400, delayMs: 0 }));
  t.after(() => sink.close());
  const cluster = await openInProcessCluster(['n1']);
  t.after(() => cluster.close());
  const { url, output } = await cluster.start('n2', {
    join: true,
    smtp_url: `smtp://127.0.0.1:${relay.port}?tls=off`,
    mail_from: 'xcron@example.com',
    mail_allow: 'example.com',
  });
  await createTask(url, { schedule: 'now', callback: { url: sink.url }, on_failure: { url: 'mailto:a@example.com' } });
  await until(() => relay.messages.length === 1, output);
});
