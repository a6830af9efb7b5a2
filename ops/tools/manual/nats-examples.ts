import type { AdminErrorCode, AdminInput } from '../../../src/api/admin/operation.ts';
import type { ADMIN_OPERATIONS } from '../../../src/api/admin/operations.ts';

export interface NatsExample {
  readonly input?: AdminInput;
  /** A part of the reply. */
  readonly reply:
    | { readonly ok: true; readonly result: object }
    | { readonly ok: false; readonly error: { readonly code: AdminErrorCode } };
}

const success = (result: object): NatsExample['reply'] => ({ ok: true, result });
const CHANGED = success({ changed: true });
const TARGET = 'https://api.example';

/** test/checks/nats-api.test.ts sends these to three nodes in the order of the page, and compares the replies. */
export const NATS_EXAMPLES: Readonly<Record<(typeof ADMIN_OPERATIONS)[number]['name'], NatsExample>> = {
  status: { reply: success({ ready: true, scheduling: 'running' }) },
  members: { reply: success({ items: [{ node_id: 'n1', kind: 'voter' }] }) },
  audit: { reply: success({ items: [{ by: 'nats', operation: 'set-limit' }] }) },
  history: { reply: success({ items: [{ kind: 'node_started', node_id: 'n1' }] }) },
  'read-trace': { input: { limit: 1 }, reply: success({ dropped: 0 }) },
  add: { input: { node_id: 'n4', instance: '0b6f7c1e-52d4-4a39-9c58-3e1a7d20f4b6' }, reply: CHANGED },
  promote: { input: { node_id: 'n3' }, reply: success({ changed: false }) },
  remove: { input: { node_id: 'n4' }, reply: CHANGED },
  transfer: { reply: CHANGED },
  drain: { input: { node_id: 'n2' }, reply: CHANGED },
  undrain: { input: { node_id: 'n2' }, reply: CHANGED },
  pause: { reply: CHANGED },
  resume: { reply: CHANGED },
  'pause-jobs': { input: { app: 'shop', job: 'mail' }, reply: CHANGED },
  'resume-jobs': { input: { app: 'shop', job: 'mail' }, reply: CHANGED },
  'set-limit': { input: { name: 'mail', concurrency: 5, rate: '10/s' }, reply: CHANGED },
  'remove-limit': { input: { name: 'mail' }, reply: CHANGED },
  'set-retention': { input: { runs: 200, dead_letters: '14d' }, reply: CHANGED },
  'set-quota': { input: { namespace: 'mail', tasks: 10_000, in_flight: 20 }, reply: CHANGED },
  'set-target': { input: { url: TARGET, concurrency: 16 }, reply: CHANGED },
  'run-task': { input: { task_id: 'key:report' }, reply: success({ run_count: 1 }) },
  targets: { reply: success({ items: [{ target: TARGET, state: 'up', concurrency: 16 }], more: false }) },
  'retry-target': { input: { url: TARGET }, reply: success({ more: false }) },
  snapshot: { reply: success({ node_id: 'n2', audited: true }) },
  backup: { reply: success({ node_id: 'n2', audited: true }) },
  'log-level': { input: { level: 'debug' }, reply: success({ level: 'debug', before: 'info' }) },
  trace: { input: { on: true }, reply: success({ on: true }) },
  restore: { reply: { ok: false, error: { code: 'live_restore_refused' } } },
};
