/**
 * Builds a TZif file, like those in /usr/share/zoneinfo, for a zone that has these transitions and then follows the
 * rule.
 */
export function buildTzif(
  firstOffsetSec: number,
  changes: readonly (readonly [at: string, offsetSec: number])[],
  rule: string,
): Buffer {
  const offsets = [firstOffsetSec, ...changes.map(([, offsetSec]) => offsetSec)];
  const part = (timeBytes: 4 | 8): Buffer => {
    const header = Buffer.alloc(44);
    header.write('TZif2');
    // The last three of the six counts: times, types and letters.
    for (const [index, count] of [changes.length, offsets.length, 4].entries())
      header.writeUInt32BE(count, 32 + index * 4);
    const times = changes.map(([at]) => {
      const bytes = Buffer.alloc(timeBytes);
      const atSec = Date.parse(at) / 1_000;
      if (timeBytes === 8) bytes.writeBigInt64BE(BigInt(atSec));
      else bytes.writeInt32BE(atSec);
      return bytes;
    });
    const types = Buffer.from(changes.map((_, index) => index + 1));
    const infos = offsets.map((offsetSec) => {
      const bytes = Buffer.alloc(6);
      bytes.writeInt32BE(offsetSec);
      return bytes;
    });
    return Buffer.concat([header, ...times, types, ...infos, Buffer.from('LMT\0')]);
  };
  return Buffer.concat([part(4), part(8), Buffer.from(`\n${rule}\n`)]);
}
