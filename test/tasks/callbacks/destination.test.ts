import assert from 'node:assert/strict';
import { test } from 'node:test';
import { destinationOf, jobTypeUrlOf, originOf } from '../../../src/tasks/callbacks/destination.ts';
import { parseWorkerTarget } from '../../../src/tasks/callbacks/receiver.ts';

const calling = (url: string, fields: object = {}) => ({ callback: { url }, ...fields });

test('the app of a worker’s job is qualified with the namespace, if there is one', () => {
  for (const [namespace, app] of [
    ['eu', 'shop.eu'],
    [undefined, 'shop'],
    [null, 'shop'],
  ]) {
    const task = calling('xcron://shop/mail', { namespace, name: 'shop:mail' });
    const job = { app, name: 'mail' };
    assert.deepEqual(destinationOf(task), { kind: 'worker', target: `xcron://${app}`, app, job });
    assert.equal(jobTypeUrlOf(task), `xcron://${app}/mail`);
  }
});

test('a job with an endpoint is counted under the URL of a worker’s job, and a plain task is not counted', () => {
  const task = calling('https://example.com/jobs', { namespace: 'eu', name: 'shop:mail', jobType: 'mail' });
  assert.equal(destinationOf(task).kind, 'http');
  assert.equal(jobTypeUrlOf(task), 'xcron://shop.eu/mail');
  assert.equal(jobTypeUrlOf(calling('xcron://shop/mail')), null);
});

test('a malformed URL has no origin, and does not affect the next lookup', () => {
  assert.equal(originOf(calling('http://a b/')), null);
  destinationOf(calling('http:/'));
  assert.equal(originOf(calling('http://A:80/b')), 'http://a');
});

test('the name of a worker target is parsed into its parts', () => {
  const parts = { app: 'shop.eu.west', name: 'shop', namespace: 'eu.west', path: '/mail?x=1' };
  assert.deepEqual(parseWorkerTarget('xcron://shop.eu.west/mail?x=1'), parts);
  assert.deepEqual(parseWorkerTarget('xcron://shop'), { app: 'shop', name: 'shop', namespace: null, path: '' });
  for (const other of ['https://shop', '', null, undefined]) assert.equal(parseWorkerTarget(other), null);
});
