import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startNatsServer } from '../../../ops/tools/nats-server.ts';
import { line, startRunner } from './runner-fixture.ts';

test('a runner on a sender node changes no schedule while another runner has a different file', async (t) => {
  const nats = await startNatsServer();
  t.after(() => nats.kill('SIGKILL'));
  const flags = ['--nats-url', nats.url, '--election-timeout', '3s'];
  const voter = await startRunner(t, line('shared', 'true'), [...flags, '--peers', 'n1']);
  await voter.runner.waitForOutput('out', /registered as cron:shared/);
  // Lines are written in order, so the runner has passed the first one when it registers the second.
  const crontab = line('shared', 'true', 'attempts=2') + line('own', 'true');
  const senderNode = await startRunner(t, crontab, [...flags, '--node-id', 'w1', '--role', 'worker']);
  await senderNode.runner.waitForOutput('out', /registered as cron:own/);
  assert.doesNotMatch(senderNode.runner.out(), /changed cron:shared/);
});
