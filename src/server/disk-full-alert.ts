import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import type { Logger } from 'pino';
import { type Clock, sleep, systemClock } from '../lib/base/clock.ts';
import type { SchedulerNode } from '../node/api.ts';
import type { CallbackOutcome } from '../node/delivery/http/callback.ts';
import { createFailedAddresses } from '../node/delivery/http/connections/failed-addresses.ts';
import { createCredentialSender } from '../node/delivery/http/credentials/credential-sender.ts';
import type { PendingRecipients } from '../node/delivery/http/mail/mail-connections.ts';
import { createProbeRequest } from '../node/delivery/http/probe-request.ts';
import type { Sender, SenderOptions } from '../node/delivery/http/sender.ts';
import { createDiskAlertMarker } from '../node/recovery/disk-alert-marker.ts';
import { isMailUrl } from '../tasks/callbacks/mail-url.ts';
import { buildProblemNotification } from '../tasks/notifications/problem-notification.ts';
import { isSuccessResponse } from '../tasks/runs/outcome.ts';
import type { SettingValues } from './config/settings.ts';

const REQUEST_TIMEOUT_MS = 30_000;
const POLL_INTERVAL_MS = 5_000;
/** The longest delay between two attempts, and how long the node must be ready before the problem counts as resolved. */
const QUIET_MS = 60_000;
const REMEDY = 'Free some space there, and the node resumes. See "The disk is full" in the runbook.';

/** The sender has redacted the referenced secrets. This also masks a token that is written in the URL itself. */
function describeReply(outcome: CallbackOutcome, url: string): string {
  const reply = outcome.kind === 'response' ? outcome.excerpt : outcome.kind === 'error' ? outcome.detail : null;
  const tokens: readonly string[] = url.match(/[\w-]{16,}/g) ?? [];
  return tokens.reduce((masked, token) => masked.replaceAll(token, '*'), reply ?? '');
}

/**
 * Notifies that the node cannot write, and that it has resumed. Other notifications are tasks, which need the disk. The
 * alert outlives the restarts of the node, so a disk that soon fills again causes no further notification.
 *
 * Each member reports its own disk, without a leader, and retries from memory until the delivery succeeds. A marker
 * file lets the next process resolve a delivered alert. If the disk is full at the first start, `cluster_id` is empty,
 * and the node's port stays closed until there is space.
 *
 * The format, secrets, signature, proxy and SSRF guard apply as for other notifications. The notification that resolves
 * the problem has `writes_stopped: false`. The leader's notifications about a nearly full disk are separate, and have
 * no `writes_stopped`.
 */
export function createDiskFullAlert(values: SettingValues, log: Logger, clock: Clock = systemClock) {
  const { nodeId: subject, signature, notificationFormat: format, onProblemUrl: url } = values;
  const closing = new AbortController();
  /** Each start of the node sets these. `node` is absent until the data directory has been opened. */
  const current: { outbound?: Omit<SenderOptions, 'clock'>; node?: Pick<SchedulerNode, 'health' | 'status'> } = {};
  // Each attempt closes its sender, so a failure leaves no connection to close.
  const failedAddresses = createFailedAddresses(clock, () => {});
  const marker = createDiskAlertMarker(values.dataDir);
  /** Aborts when this process raises an alert, which replaces that of an earlier process. */
  const replaced = new AbortController();
  let sender: Sender | undefined;
  let isRaised = false;
  let reporting = Promise.resolve();

  async function notify(url: string, change: 'started' | 'resolved', sinceMs: number): Promise<void> {
    const text = `The disk of node ${subject} is full, so the node cannot write and starts no runs`;
    const problem = { kind: 'disk_nearly_full', subject, text, sinceMs, isNotified: true, endedAtMs: null };
    const changes = { started: [], resolved: [], [change]: [problem], writesStopped: change === 'started' };
    const location = `Host: ${hostname()}\nData directory: ${values.dataDir}`;
    const { callback, successIf } = buildProblemNotification(
      changes,
      { url, format },
      current.node?.status().clusterId ?? '',
      change === 'started' ? sinceMs : clock.nowMs(),
      { details: change === 'started' ? `${location}\n${REMEDY}` : location },
    );
    const probe = createProbeRequest(url, randomUUID(), clock.nowMs(), REQUEST_TIMEOUT_MS);
    const request = { ...probe, ...callback, taskId: '0', executionId: probe.key, ...(signature && { signature }) };
    const pendingRecipients: PendingRecipients = new Map();
    for (let attempt = 1; !closing.signal.aborted && current.outbound !== undefined; attempt += 1) {
      const { promise, resolve } = Promise.withResolvers<CallbackOutcome>();
      sender = createCredentialSender({ ...current.outbound, failedAddresses, pendingRecipients, clock: systemClock });
      sender.send({ ...request, ...(successIf && { successIf }), attempt }, () => true, resolve);
      const outcome = await promise.finally(() => sender?.close(0));
      if (closing.signal.aborted || (outcome.kind === 'response' && isSuccessResponse(outcome))) return;
      // An arbitrary response can contain secrets (I11), so only the reply of a relay or a chat service is logged.
      const cause = 'status' in outcome ? outcome.status : 'error' in outcome ? outcome.error : outcome.kind;
      const reply = successIf !== undefined || isMailUrl(url) ? describeReply(outcome, url) : undefined;
      if (cause === 'mail_rejected') return log.error({ reply }, 'the relay rejected the mail about the full disk');
      log.warn({ cause, reply, attempt }, 'the notification about the full disk was not delivered, and is retried');
      await sleep(clock, Math.min(attempt * POLL_INTERVAL_MS, QUIET_MS), closing.signal);
      // One full mailbox must not keep the next notification from the other recipients.
      const isOutdated = change === 'started' ? current.node?.health().ready : isRaised;
      if (isOutdated && pendingRecipients.size > 0)
        return log.error({ reply }, 'some recipients did not get the mail about the full disk, which is now outdated');
    }
  }

  async function report(url: string, sinceMs: number): Promise<void> {
    await notify(url, 'started', sinceMs);
    await resolveWhenReady(url, sinceMs, closing.signal);
  }

  async function resolveWhenReady(url: string, sinceMs: number, signal: AbortSignal): Promise<void> {
    for (let readyMs = 0; readyMs <= QUIET_MS && !signal.aborted;) {
      // Some file systems refuse even an empty file until space has been freed.
      if (marker.read() !== sinceMs) marker.write(sinceMs);
      await sleep(clock, POLL_INTERVAL_MS, signal);
      readyMs = current.node?.health().ready === true ? readyMs + POLL_INTERVAL_MS : 0;
    }
    if (signal.aborted) return;
    isRaised = false;
    await notify(url, 'resolved', sinceMs);
    if (!closing.signal.aborted) marker.remove();
  }

  /** Takes over the unresolved alert of an earlier process. Call it once, after the first start has succeeded. */
  function resume(): void {
    const sinceMs = marker.read();
    if (url === null || sinceMs === null) return;
    const signal = AbortSignal.any([closing.signal, replaced.signal]);
    reporting = reporting.then(() => resolveWhenReady(url, sinceMs, signal));
  }

  function raise(sinceMs = clock.nowMs()): void {
    replaced.abort();
    if (url !== null && !isRaised) reporting = reporting.then(() => report(url, sinceMs));
    isRaised = true;
  }

  function close(): void {
    closing.abort();
    void sender?.close(0);
  }

  return { current, isEnabled: url !== null, raise, resume, close };
}
