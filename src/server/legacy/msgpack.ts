import { type ByteSource, LegacyFormatError } from './byte-source.ts';

/**
 * A value in a MessagePack map (https://github.com/msgpack/msgpack/blob/master/spec.md): an integer, a string or bytes.
 * Each entry of the original xcron's Raft log is such a map.
 */
export type MsgpackValue = number | Buffer | null;

export function readMsgpackMap(source: ByteSource): ReadonlyMap<string, MsgpackValue> {
  const tag = source.byte();
  const members = tag >> 4 === 0x8 ? tag & 0x0f : tag === 0xde ? source.take(2).readUInt16BE() : null;
  if (members === null) throw new LegacyFormatError('a log entry is not a map');
  const map = new Map<string, MsgpackValue>();
  for (let member = 0; member < members; member += 1) {
    const key = readMsgpackValue(source);
    map.set(String(key), readMsgpackValue(source));
  }
  return map;
}

function readMsgpackValue(source: ByteSource): MsgpackValue {
  const tag = source.byte();
  if (tag < 0x80) return tag;
  if (tag >> 5 === 0b101) return source.take(tag & 0x1f);
  switch (tag) {
    case 0xc0:
      return null;
    case 0xc4:
    case 0xd9:
      return source.take(source.byte());
    case 0xc5:
    case 0xda:
      return source.take(source.take(2).readUInt16BE());
    case 0xc6:
    case 0xdb:
      return source.take(source.take(4).readUInt32BE());
    case 0xcc:
      return source.byte();
    case 0xcd:
      return source.take(2).readUInt16BE();
    case 0xce:
      return source.take(4).readUInt32BE();
    case 0xcf:
      return Number(source.take(8).readBigUInt64BE());
    default:
      throw new LegacyFormatError(`a log entry has a value of unknown type ${tag}`);
  }
}
