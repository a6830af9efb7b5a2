import type { Server } from 'node:http';
import { apiError } from '../responses/api-error.ts';
import { closeWithError } from './malformed.ts';

/**
 * Handles Expect and CONNECT requests, which node:http would otherwise deal with itself, without a descriptive error.
 */
export function handleExpectAndConnect(server: Server): void {
  // The client sends the body only after `100 Continue`. If the request is rejected before that, the body may or may
  // not follow, so the connection is closed.
  server.on('checkContinue', (request, response) => {
    response.setHeader('connection', 'close');
    request.once('resume', () => {
      if (response.headersSent) return;
      response.removeHeader('connection');
      response.writeContinue();
    });
    server.emit('request', request, response);
  });
  // Other expectations are rejected during validation of the request head.
  server.on('checkExpectation', (request, response) => void server.emit('request', request, response));
  server.on('connect', (_request, socket) =>
    closeWithError(
      socket,
      apiError('method_not_allowed', 'CONNECT is not supported, because this server is not a proxy'),
    ),
  );
}
