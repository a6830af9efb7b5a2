import type { Message } from '../raft/messages.ts';

/**
 * Converts a message to the format of the first released xcron version, by removing the fields that this version does
 * not send.
 */
export function toReleasedMessage(message: Message): Message {
  if (message.type !== 'heartbeat') return message;
  const { matchIndex: _, matchTerm: __, ...released } = message;
  return released;
}
