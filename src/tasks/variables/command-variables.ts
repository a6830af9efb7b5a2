/** The environment variables in which a crontab's command gets its run's time, and the variables that they equal. */
export const COMMAND_VARIABLES = { XCRON_RUN_DATE: 'date', XCRON_RUN_TIME: 'time', XCRON_RUN_UNIX: 'unix' } as const;

/** Returns the names with their prefix in a line, known or not. The standard input counts, because it may be a script. */
export const findCommandVariables = (command: string, input = ''): readonly string[] =>
  `${command} ${input}`.match(/XCRON_RUN_\w*/g) ?? [];
