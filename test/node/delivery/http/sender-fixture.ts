import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { systemClock } from '../../../../src/lib/base/clock.ts';
import type { CallbackOutcome } from '../../../../src/node/delivery/http/callback.ts';
import {
  type CidrList,
  type ClusterHttpAddress,
  createSsrfGuard,
  parseCidrs,
} from '../../../../src/node/delivery/http/connections/ssrf-guard.ts';
import { createSender } from '../../../../src/node/delivery/http/http-sender.ts';
import type { Sender, SenderOptions } from '../../../../src/node/delivery/http/sender.ts';
import type { CallbackRequest } from '../../../../src/node/rpc/callback-request.ts';

export function parseCidrList(...texts: string[]): CidrList {
  const parsed = parseCidrs(texts);
  assert.ok(parsed.ok);
  return parsed.value;
}

/**
 * Creates an SSRF guard for tests. They only need it to deny loopback addresses, so a failing test cannot reach another
 * host.
 */
export const createLoopbackGuard = (
  allowLoopback = true,
  own: readonly ClusterHttpAddress[] = [],
  deny: CidrList = parseCidrList(),
) => createSsrfGuard({ clock: systemClock, allowLoopback, allow: parseCidrList(), deny, ownAddresses: () => own });

let keys = 0;

export function createCallbackRequest(url: string, overrides: Partial<CallbackRequest> = {}): CallbackRequest {
  keys += 1;
  return {
    key: `key-${keys}`,
    executionId: `execution-${keys}`,
    taskId: '289057701458138645',
    scheduledAtMs: Date.UTC(2026, 0, 2, 3, 4, 5, 6),
    attempt: 1,
    term: 7,
    url,
    method: 'POST',
    headers: {},
    body: '{}',
    atMostOnce: false,
    timeoutMs: 20_000,
    ...overrides,
  };
}

export function createTestSender(
  t: TestContext,
  options: Partial<SenderOptions> = {},
): ReturnType<typeof createSender> {
  const sender = createSender({
    clock: systemClock,
    guard: createLoopbackGuard(),
    userAgent: 'xcron/test',
    ...options,
  });
  t.after(() => sender.close(0));
  return sender;
}

/** Sends a callback and resolves to its outcome. The test fails if there is a second outcome. */
export function sendAndWait(
  sender: Sender,
  request: CallbackRequest,
  mayStillSend = () => true,
): Promise<CallbackOutcome> {
  let settled = 0;
  return new Promise((resolve) => {
    sender.send(request, mayStillSend, (outcome) => {
      settled += 1;
      assert.equal(settled, 1, `settled ${settled} times: ${JSON.stringify(outcome)}`);
      resolve(outcome);
    });
  });
}

/** Runs a connection probe. The test fails if the result is reported synchronously, or twice. */
export function probe(sender: Sender, url: string): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  let isPending = false;
  sender.connect(url, (isReachable) => {
    assert.ok(isPending, `the probe of ${url} reported synchronously, or twice`);
    isPending = false;
    resolve(isReachable);
  });
  isPending = true;
  return promise;
}

/** Waits for a condition. The timeout only ends a test that would otherwise hang. */
export async function until(what: string, condition: () => boolean): Promise<void> {
  const deadlineMs = Date.now() + 60_000;
  while (!condition()) {
    assert.ok(Date.now() < deadlineMs, `never came true: ${what}`);
    await delay(2);
  }
}

/** Waits for `countMin` connections, and then for enough turns of the event loop that further ones would be open too. */
export async function countSettledConnections(
  sender: ReturnType<typeof createSender>,
  countMin: number,
): Promise<number> {
  await until(`${countMin} connections`, () => sender.counts.connections >= countMin);
  for (let turn = 0; turn < 100; turn += 1) await new Promise(setImmediate);
  return sender.counts.connections;
}
