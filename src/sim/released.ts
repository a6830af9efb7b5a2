import type { Message } from '../raft/messages.ts';

/** Converts a message to the released version's format by removing the fields that it does not send. */
export function toReleasedMessage(message: Message): Message {
  if (message.type !== 'heartbeat') return message;
  const { matchIndex: _, matchTerm: __, ...released } = message;
  return released;
}
