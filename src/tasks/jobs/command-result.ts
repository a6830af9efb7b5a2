/** The result that `xcron cron` stores with a run whose command has succeeded. */
export interface CommandResult {
  readonly exit_status: 0;
  readonly host: string;
  /** The end of what the command printed. */
  readonly output: string;
}

/** Returns the result of a command as plain text, in the form of a failed command's error. Null for any other result. */
export function formatCommandResult(result: unknown): string | null {
  const { exit_status, host, output }: Partial<Record<keyof CommandResult, unknown>> = Object(result);
  if (exit_status !== 0 || typeof host !== 'string' || typeof output !== 'string') return null;
  return Object.keys(Object(result)).length === 3 ? `exit status 0 on ${host}\n${output}`.trimEnd() : null;
}
