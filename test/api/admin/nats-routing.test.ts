import assert from 'node:assert/strict';
import { test } from 'node:test';
import { resolveOperation } from '../../../src/api/admin/nats-routing.ts';

for (const [subject, allowsWrites, advice] of [
  ['read.node.n1.drain', true, /xcron\.c\.ops\.admin\.node\.n1\.drain$/],
  ['admin.node.n1.status', true, /xcron\.c\.ops\.read\.node\.n1\.status$/],
  ['admin.all.status', true, /xcron\.c\.ops\.read\.all\.status$/],
  ['read.all.log-level', true, /xcron\.c\.ops\.admin\.all\.log-level$/],
  ['read.all.pause', true, /xcron\.c\.ops\.admin\.pause$/],
  ['admin.all.pause', true, /xcron\.c\.ops\.admin\.pause$/],
  ['read.node.n1.drain', false, /disabled/],
  ['read.node.n1.explode', true, /^unknown operation(?!.*drain).*status/],
])
  test(`${subject} is refused with ${advice}`, () => {
    const [access, form] = subject.split('.');
    const route = { cluster: 'c', access, nodeId: form === 'node' ? 'n1' : null, allowsWrites };
    assert.match(resolveOperation(`xcron.c.ops.${subject}`, route).error, advice);
  });
