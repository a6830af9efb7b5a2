import assert from 'node:assert/strict';
import { test } from 'node:test';
import { getLimitBytes, parseSizeLimit } from '../../../src/tasks/retention/size-limit.ts';

const bytesOf = (text: string) => getLimitBytes(parseSizeLimit(text));

test('a size is read in the spellings of Prometheus, Kubernetes and Docker', () => {
  for (const text of ['2GB', '2 GB', '2G', '2gb', '2g', '2000mb']) assert.equal(bytesOf(text), 2e9, text);
  for (const text of ['2GiB', '2Gi', '2048Mi']) assert.equal(bytesOf(text), 2 ** 31, text);
});

test('a duration or a number without a unit is no size', () => {
  for (const text of ['30m', '7d', '500', '1,5GB']) assert.equal(bytesOf(text), 0, text);
});
