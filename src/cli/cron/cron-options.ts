import type { NodeFlags } from '../../server/config/configuration.ts';
import type { ServerOptions } from '../client/server-options.ts';

export const CRONTAB_DIALECTS = ['cron', 'supercronic'] as const;

export interface CronOptions extends ServerOptions, NodeFlags {
  readonly app?: string;
  readonly dialect: (typeof CRONTAB_DIALECTS)[number];
  /** Whether a user name precedes each command. Undefined if neither `--users` nor `--no-users` was given. */
  readonly users?: boolean;
  readonly mailto?: true;
  readonly storeOutput: boolean;
  readonly passthroughLogs?: true;
  readonly seamlessRestart?: true;
  readonly dryRun?: true;
}
