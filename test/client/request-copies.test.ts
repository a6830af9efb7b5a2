import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type CopyOutcome, RequestCopies } from '../../src/client/requests/request-id.ts';

function createCopies() {
  const copies = new RequestCopies();
  const sent: { readonly headers: Record<string, string>; readonly end: (outcome: CopyOutcome) => void }[] = [];
  const send = () =>
    copies.send<CopyOutcome>(
      (headers) => new Promise((end) => sent.push({ headers, end })),
      (outcome) => outcome,
    );
  return { send, sent, marks: () => sent.map(({ headers }) => headers['xcron-request-retry']) };
}

test('the copies of a request share an id, and are marked once an earlier one may have been executed', async () => {
  const { send, sent, marks } = createCopies();
  for (const outcome of ['not-executed', 'unknown', 'not-executed', 'answered'] as const) {
    const sending = send();
    sent.at(-1)?.end(outcome);
    assert.equal(await sending, outcome);
  }
  assert.deepEqual(marks(), [undefined, undefined, 'true', 'true']);
  assert.equal(new Set(sent.map(({ headers }) => headers['xcron-request-id'])).size, 1);
});

test('a first copy that is answered before a hedged one is sent again as a retry', async () => {
  const { send, sent, marks } = createCopies();
  const first = send();
  void send();
  sent[0].end('answered');
  await new Promise(setImmediate);
  assert.deepEqual(marks(), [undefined, 'true', 'true']);
  sent[2].end('unknown');
  assert.equal(await first, 'unknown');
});
