import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTestServer } from '../../test-server.ts';

const callback = { url: 'https://example.com/hook' };

/** Each way to write or preview a schedule, with the part of its response that has the warnings. */
const ROUTES = [
  ['POST', '/xcron/createTask', (format) => ({ type: 1, format, callback })],
  ['POST', '/v1/tasks', (schedule) => ({ schedule, callback })],
  ['PUT', '/v1/tasks/key:report', (schedule) => ({ schedule, callback })],
  ['POST', '/v1/tasks/bulk', (schedule) => ({ tasks: [{ key: 'report', schedule, callback }] })],
  ['POST', '/v1/schedule/preview', (schedule) => ({ schedule })],
];

for (const [method, path, toBody] of ROUTES)
  test(`${method} ${path} warns of a week of dates beside one weekday, and of a star before a step`, async () => {
    const findWarnings = async (schedule) => {
      const { status, text, json } = await createTestServer().inject(method, path, { json: toBody(schedule) });
      assert.ok(status < 300, text);
      return (json.items?.[0] ?? json).warnings;
    };
    assert.match(String(await findWarnings('0 19 1-7 * 3')), /every Wednesday.*write "0 19 1-7 \* \+3"$/);
    assert.equal(await findWarnings('0 19 1-7 * +3'), undefined);
    assert.equal(await findWarnings('0 4 1,15 * 5'), undefined);
    assert.match(String(await findWarnings('* */6 * * *')), /every minute.*write "0 \*\/6 \* \* \*"$/);
    assert.equal(await findWarnings('* 9-17 * * *'), undefined);
  });
