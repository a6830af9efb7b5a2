import { hash } from 'node:crypto';

/**
 * The state hash is the sum, modulo 2^64, of the hashes of all rows (invariant I4). A sum is independent of row order,
 * and can be updated for a changed row with one subtraction and one addition.
 */

/**
 * A task has two rows: `task` for the fields that change when it fires, and `definition` for the fields that only a
 * client changes.
 */
export type RowKind = 'task' | 'definition' | 'execution' | 'key' | 'meta';

const HASH_BITS = 64;
const HASH_HEX_DIGITS = HASH_BITS / 4;

/**
 * Hashes one row. The result is signed, like SQLite integers. `key` and `document` are the encodings from `rows.ts`.
 * The hash of a summary is only a checksum, and is not part of the state hash.
 */
export const hashRow = (kind: RowKind | 'summary', key: string, document: string): bigint =>
  BigInt.asIntN(
    HASH_BITS,
    BigInt(`0x${hash('sha256', `${kind}\n${key}\n${document}`, 'hex').slice(0, HASH_HEX_DIGITS)}`),
  );

export const sumHashes = (a: bigint, b: bigint): bigint => BigInt.asIntN(HASH_BITS, a + b);

export const formatHash = (sum: bigint): string =>
  BigInt.asUintN(HASH_BITS, sum).toString(16).padStart(HASH_HEX_DIGITS, '0');
