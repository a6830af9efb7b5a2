import { Type } from 'typebox';
import { type Clock, resolveWithin } from '../../../../lib/base/clock.ts';
import type { SchedulerNode } from '../../../../node/api.ts';
import type { OpenBackup } from '../../../../node/recovery/backup-destination.ts';
import { BACKUP_DOWNLOADS_MAX, BACKUP_IDLE_TIMEOUT_MS } from '../../../../node/recovery/limits.ts';
import { UNAVAILABLE_RETRY_AFTER_MS } from '../../../../node/service/limits.ts';
import { isCrossSiteRequest } from '../../auth/authenticate.ts';
import { apiError, unavailableError } from '../../responses/api-error.ts';
import { defineRoute, type ResponseStream } from '../../route.ts';

const CONTENT_TYPE = 'application/vnd.sqlite3';
const RESPONSE_HEAD = { status: 200, contentType: CONTENT_TYPE, headers: { 'cache-control': 'no-store' } };

/** The number of downloads in progress on each node. */
const downloads = new WeakMap<SchedulerNode, number>();

export const downloadBackupRoute = defineRoute({
  id: 'downloadBackup',
  method: 'GET',
  path: '/v1/backup',
  role: 'admin',
  coversAllTasks: true,
  summary: 'Take a backup of the entire state on this node, and download it',
  success: {
    status: 200,
    description: 'The verified backup. The node keeps no copy.',
    schema: Type.String(),
    contentType: CONTENT_TYPE,
    headers: { 'Xcron-Backup-Sha256': 'The SHA-256 of the file, in hex. An interrupted download does not match it.' },
  },
  errors: ['backup_refused'],
  async handle({ headers, isHead }, { node, clock, requestContext }) {
    if (isCrossSiteRequest(headers))
      return apiError('origin_refused', 'this request was made by a page on another site');
    if ((downloads.get(node) ?? 0) >= BACKUP_DOWNLOADS_MAX)
      return apiError('backup_refused', `${BACKUP_DOWNLOADS_MAX} downloads are in progress, which is the maximum`);
    // The checksum is omitted, because only a full backup could supply it (RFC 9110, section 9.3.2).
    if (isHead === true) return { ...RESPONSE_HEAD, stream: (to) => to.end() };
    const count = (change: number): void => void downloads.set(node, (downloads.get(node) ?? 0) + change);
    count(1);
    const operation = { type: 'back-up', nodeId: node.status().nodeId } as const;
    const { result } = await node
      .operateLocally(operation, requestContext, null, async () => {
        const opened = await node.stageBackup();
        return { result: opened, end: opened.ok ? { kind: 'done' } : { kind: 'refused', reason: opened.error } };
      })
      .catch((error: unknown) => {
        count(-1);
        throw error;
      });
    if (!result.ok) {
      count(-1);
      if (node.health().state === 'stopped') return unavailableError('stopping', UNAVAILABLE_RETRY_AFTER_MS);
      return apiError('backup_refused', result.error);
    }
    const backup = result.value;
    return {
      ...RESPONSE_HEAD,
      headers: { ...RESPONSE_HEAD.headers, 'xcron-backup-sha256': backup.sha256 },
      isFile: true,
      stream: (to) =>
        void sendBackup(backup, to, clock)
          .finally(() => count(-1))
          .finally(() => backup.close())
          .catch(() => to.destroy()),
    };
  },
});

/** Sends the file at the pace of the client. Returns early if the client disconnects or stops reading. */
async function sendBackup(backup: OpenBackup, to: ResponseStream, clock: Clock): Promise<void> {
  let isClosed = false;
  let wake = (): void => {};
  to.onDrained(() => wake());
  to.onClosed(() => {
    isClosed = true;
    wake();
  });
  for await (const chunk of backup.read()) {
    if (isClosed) return;
    if (to.write(chunk)) continue;
    const drained = new Promise<true>((resolve) => {
      wake = () => resolve(true);
    });
    if ((await resolveWithin(clock, BACKUP_IDLE_TIMEOUT_MS, drained)) === null) return to.destroy();
  }
  to.end();
}
