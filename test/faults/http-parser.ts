import type { Socket } from 'node:net';

/**
 * A minimal HTTP parser for the requests that nodes send: one at a time, with a content length and lower-case header
 * names. It takes only a few microseconds, which matters because it shares two cores with the nodes that it measures:
 * `node:http` used half a core during the first 60 ms after 500 tasks became due.
 */
export function readRequests(socket: Socket, onRequest: (head: string) => void): void {
  let received = '';
  socket.setEncoding('latin1');
  socket.on('data', (chunk: string) => {
    received += chunk;
    const headEnd = received.indexOf(HEAD_END);
    if (headEnd < 0) return;
    const head = received.slice(0, headEnd + 2);
    if (received.length < headEnd + HEAD_END.length + Number(headerOf(head, 'content-length'))) return;
    // Requests are not pipelined: the next one arrives only after the response to this one.
    received = '';
    onRequest(head);
  });
  // A node that is killed resets its connections.
  socket.on('error', () => socket.destroy());
}

const HEAD_END = '\r\n\r\n';

/** Returns a header's value, or '' if the header is missing. */
export function headerOf(head: string, name: string): string {
  const at = head.indexOf(`\r\n${name}: `);
  if (at < 0) return '';
  const from = at + name.length + 4;
  return head.slice(from, head.indexOf('\r\n', from));
}

export const pathOf = (head: string): string => head.slice(head.indexOf(' ') + 1, head.indexOf(' HTTP/'));
