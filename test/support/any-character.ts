import * as fc from 'fast-check';

const SURROGATES_FROM = 0xd800;
const SURROGATES = 0x800;
const CODE_POINTS = 0x110000;

/**
 * An arbitrary for any Unicode scalar value. fast-check offers the same as `binary`, but first builds a table of all of
 * them, which takes over a second and 150 MB per process.
 */
export const anyCharacter = fc
  .nat(CODE_POINTS - SURROGATES - 1)
  .map((at) => String.fromCodePoint(at < SURROGATES_FROM ? at : at + SURROGATES));
