export interface PreviewNote {
  readonly remarks: readonly string[];
  /** Such as `${run.date-1d} = 2027-01-04`. A variable may be percent-encoded. */
  readonly values: readonly string[];
}

const isValue = (part: string): boolean => part.startsWith('$') || part.startsWith('%24');

/** The node appends the values of variables to its remarks on a due time. */
export function parsePreviewNote(note: string | undefined): PreviewNote {
  const parts = note?.split('; ') ?? [];
  return { remarks: parts.filter((part) => !isValue(part)), values: parts.filter(isValue) };
}
