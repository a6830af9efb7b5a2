import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type CopyOutcome, RequestCopies } from '../../src/client/requests/request-id.ts';

function createCopies() {
  const copies = new RequestCopies<CopyOutcome>((outcome) => outcome);
  const sent: { readonly headers: Record<string, string>; readonly end: (outcome: CopyOutcome) => void }[] = [];
  const send = () => copies.send((headers) => new Promise((end) => sent.push({ headers, end })));
  return { copies, send, sent, marks: () => sent.map(({ headers }) => headers['xcron-request-retry']) };
}

test('the copies of a request share an id, and are marked once an earlier one may have been executed', async () => {
  const { send, sent, marks } = createCopies();
  for (const outcome of ['not-executed', 'unknown', 'not-executed', 'succeeded'] as const) {
    const sending = send();
    sent.at(-1)?.end(outcome);
    assert.equal(await sending, outcome);
  }
  assert.deepEqual(marks(), [undefined, undefined, 'true', 'true']);
  assert.equal(new Set(sent.map(({ headers }) => headers['xcron-request-id'])).size, 1);
});

test('a request whose last copy was not executed has an unknown outcome if an earlier one may have been', async () => {
  const { copies, send, sent } = createCopies();
  assert.equal(copies.conclude('not-executed'), 'not-executed');
  const sending = send();
  sent[0].end('unknown');
  await sending;
  assert.deepEqual([copies.conclude('not-executed'), copies.conclude('refused')], ['unknown', 'refused']);
});

for (const [first, retried, expected] of [
  ['succeeded', 'unknown', 'unknown'],
  ['succeeded', 'refused', 'succeeded'],
  ['refused', 'succeeded', 'succeeded'],
] as const)
  test(`a first copy that has ${first} before a hedged one is repeated, and ${retried} then gives ${expected}`, async () => {
    const { send, sent, marks } = createCopies();
    const sending = send();
    void send();
    sent[0].end(first);
    await new Promise(setImmediate);
    assert.deepEqual(marks(), [undefined, 'true', 'true']);
    sent[2].end(retried);
    assert.equal(await sending, expected);
  });
