import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatSecretReference } from '../../../src/tasks/callbacks/redact-secrets.ts';
import { hasMask, maskDefinition, maskUrlCredentials } from '../../../src/tasks/notifications/masked-definition.ts';
import { Scenario } from '../scenario.ts';

const SECRET = formatSecretReference('api-key-of-2027-january');
const DATE = '$' + '{run.date}';

test('a URL loses its credentials, and keeps its references and ordinary values', () => {
  for (const [isNotification, url, expected = url] of [
    [false, 'https://a.example/orders/17?page=2&since=2027-01-04T00:00:00Z&format=monthly&all&key='],
    [false, `https://a.example/?key=${SECRET}&id=${SECRET}&sig=${DATE}`],
    [false, 'https://a.example/x?page=2&API_KEY=a=b#c&lang=en', 'https://a.example/x?page=2&API_KEY=…&lang=en'],
    [false, 'https://a.example?t=f81d4fae-7dec-11d0-a765', 'https://a.example?t=…'],
    [false, 'https://a.example/?dG9rZW4tb2YtdGhlLTEy==', 'https://a.example/?…'],
    [false, `https://a.example/?key=abc${SECRET}def`, `https://a.example/?key=…${SECRET}…`],
    [false, 'https://me:p@ss@a.example/x', 'https://…@a.example/x'],
    [true, 'https://ntfy.example/topic?title=x', 'https://ntfy.example/…'],
    [true, 'HTTPS:\\\\ntfy.example\\topic', 'HTTPS:\\\\ntfy.example\\…'],
    [true, `https://ntfy.example/topic?auth=${SECRET}`, `https://ntfy.example/…${SECRET}`],
    [true, `https://chat.example/services/${SECRET}?key=abc`, `https://chat.example/services/${SECRET}?key=…`],
    [true, `https://chat.example/bot${SECRET}/sendMessage?chat_id=1`],
    [true, 'https://chat.example/'],
    [true, 'xcron://shop/alert'],
    [true, 'mailto:ops@example.com'],
  ] as const) {
    assert.equal(maskUrlCredentials(url, isNotification), expected);
    assert.equal(maskUrlCredentials(expected, isNotification), expected);
    assert.equal(hasMask(expected), expected !== url, url);
  }
  assert.equal(hasMask('https://a.example/stored-by-an-old-version…'), false);
});

test('a header is masked for its name or for its value, unless a reference is its only credential', () => {
  const { definition } = new Scenario().create().task;
  for (const [name, value, expected = value] of [
    ['Authorization', 'Bearer abc', '…'],
    ['cookie', 'a=b', '…'],
    ['x-cron', 'Basic YTpi', '…'],
    ['x-cron', '9f86d081884c7d659a2f', '…'],
    ['cookie', `a=literal; b=${SECRET}`, `…${SECRET}`],
    ['authorization', `Bearer ${SECRET}`],
    ['authorization', `Token token="${SECRET}"`],
    ['x-tenant', 'production'],
    ['accept', 'application/vnd.example-2027-01-04+json'],
  ]) {
    const request = (text: string) => ({ url: 'https://a.example/', headers: { [name]: text } });
    const build = (text: string) => ({
      ...definition,
      callback: { ...definition.callback, ...request(text) },
      onFailure: request(text),
      onSuccess: request(text),
    });
    assert.deepEqual(maskDefinition(build(value), 'credentials'), build(expected));
    assert.deepEqual(maskDefinition(build(expected), 'credentials'), build(expected));
    assert.deepEqual(maskDefinition(build(value), 'alerts'), build(value));
  }
});
