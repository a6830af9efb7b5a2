import { Type } from 'typebox';
import { RECEIVER_NAME_PATTERN, RECEIVERS_PATH } from '../../connections/receiver-upgrade.ts';
import { emptyBodySchema } from '../../requests/task-schema.ts';
import { apiError } from '../../responses/api-error.ts';
import { defineRoute } from '../../route.ts';

/**
 * Documents the receiver endpoint, and rejects requests without the Upgrade header, which a proxy may have removed.
 * Real upgrades are handled in `receiver-upgrade.ts`.
 */
export const connectReceiverRoute = defineRoute({
  id: 'connectReceiver',
  method: 'POST',
  path: `${RECEIVERS_PATH}{name}`,
  ignoresRequestId: true,
  summary: 'Receive the callbacks for `xcron://NAME/…` over an upgraded connection, instead of polling',
  role: 'receiver',
  params: { name: Type.String({ pattern: RECEIVER_NAME_PATTERN, description: 'The name of the worker.' }) },
  headers: [{ name: 'Upgrade', description: 'Must be `xcron`, with `Connection: upgrade`.' }],
  body: emptyBodySchema,
  bodyOptional: true,
  success: {
    status: 101,
    description: 'From now on, the node sends requests on this connection, and the worker responds to them.',
    schema: Type.Object({}),
  },
  errors: ['upgrade_missing'],
  handle: () =>
    apiError(
      'upgrade_missing',
      'the request has no "Upgrade: xcron". If it came through nginx, add: proxy_http_version 1.1; proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection "upgrade";',
    ),
});
