/**
 * A mutant: a known bug, expressed as a source patch. Production code has no switch for it; only simulator processes
 * load the patched sources.
 */
export interface Mutant {
  readonly name: string;
  /** The origin of the bug: a number in `src/raft/known-bugs.md`, or a section of the paper or the thesis. */
  readonly from: string;
  readonly patches: readonly Patch[];
  /** A test file that fails with this bug. Set for bugs that random runs rarely find. */
  readonly script?: string;
}

export interface Patch {
  readonly file: string;
  /** This text must occur exactly once in the file. Otherwise the patch is out of date. */
  readonly find: string;
  readonly put: string;
}

export const mutant = (name: string, from: string, file: string, find: string, put: string): Mutant => ({
  name,
  from,
  patches: [{ file, find, put }],
});

export function applyPatch(source: string, { file, find, put }: Patch): string {
  const parts = source.split(find);
  if (parts.length !== 2) throw new Error(`the text to patch in ${file} occurs ${parts.length - 1} times:\n${find}`);
  return parts.join(put);
}
