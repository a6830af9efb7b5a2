import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import type { TestContext } from 'node:test';

const HEADER_BYTES = 12;
const TYPE_A = 1;
/** A pointer to the name in the question, type A, class IN, a TTL of 0, and four bytes of data (RFC 1035 §4.1.3). */
const RECORD_PREFIX = [0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 0, 0, 4];

/** Starts a name server on port 53 that gives every name the same IPv4 addresses, or never answers. */
export async function startNameServer(
  t: TestContext,
  host: string,
  answer: readonly string[] | 'silent',
): Promise<void> {
  const socket = createSocket('udp4', (query, from) => {
    if (answer === 'silent') return;
    const typeAt = query.indexOf(0, HEADER_BYTES) + 1;
    const addresses = query.readUInt16BE(typeAt) === TYPE_A ? answer : [];
    const records = addresses.map((address) => Buffer.from([...RECORD_PREFIX, ...address.split('.').map(Number)]));
    const response = Buffer.concat([query.subarray(0, typeAt + 4), ...records]).fill(0, 6, HEADER_BYTES);
    response.writeUInt16BE(0x8180, 2);
    response.writeUInt16BE(records.length, 6);
    socket.send(response, from.port, from.address);
  });
  t.after(() => socket.close());
  await once(socket.bind(53, host), 'listening');
}
