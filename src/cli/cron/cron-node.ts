import { resolve } from 'node:path';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { SHORT_STOP_TIMEOUT_MS } from '../../node/limits.ts';
import { hasNodeData } from '../../node/startup/detect-data-dir.ts';
import { SENDER_NODE } from '../../raft/types.ts';
import { generateToken, readOrCreateToken, TOKEN_FILE_NAME } from '../../server/config/node-token.ts';
import { SETTING_NAMES, toCliFlag } from '../../server/config/settings.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { type ApiClient, createApiClient } from '../client/api-client.ts';
import { openClient, printUsageError } from '../client/server-options.ts';
import { scheduleForcedExit } from '../process-exit.ts';
import { trustOwnIssuer } from '../serve/own-issuer.ts';
import { loadConfigurationOrReport } from '../serve/print-problems.ts';
import { checkNode, startCheckedNode } from '../serve/serve.ts';
import type { CronOptions } from './cron-options.ts';

/** The server or the embedded node of a runner, after its settings have been checked. */
export interface CronNode {
  /** Its role for `MAILTO`. As a `fallback`, it gets the mail that the node's relay does not take. */
  readonly sendmail: 'unused' | 'fallback' | 'needed';
  /** Whether the node is certain to have no tasks yet. */
  readonly isNew: boolean;
  /** Runs the crontab with the node until the process is stopped. */
  start(run: (api: ApiClient, isAlone: boolean) => Promise<ExitCode>): Promise<ExitCode>;
}

function chooseSendmail(options: CronOptions, isAlertSet: boolean, mayHaveRelay: boolean): CronNode['sendmail'] {
  if (isAlertSet || options.dialect === 'supercronic') return 'unused';
  return options.mailto && mayHaveRelay ? 'fallback' : 'needed';
}

/** Prints why and returns null if the settings cannot be used. */
export function checkServer(options: CronOptions, context: CommandContext): CronNode | null {
  const isAlertOff = /^(?:off|false)$/i.test(`${options.onFailureUrl ?? context.environment.XCRON_ON_FAILURE_URL}`);
  const allowed = isAlertOff ? ['apiTokenFile', 'onFailureUrl'] : ['apiTokenFile'];
  const setting = SETTING_NAMES.find((name) => !allowed.includes(name) && options[name] !== undefined);
  if (setting !== undefined)
    printUsageError(context.terminal, `${toCliFlag(setting)} configures an embedded node, but a server is set`);
  const api = setting === undefined ? openClient(options, context) : null;
  if (api === null) return null;
  const start: CronNode['start'] = async (run) => {
    const code = await run(api, false);
    scheduleForcedExit(code);
    return code;
  };
  return { sendmail: chooseSendmail(options, isAlertOff, true), isNew: false, start };
}

/** Like `checkServer`. The node always requires a token. Without one, any local user could start the lines of root. */
export async function checkEmbeddedNode(options: CronOptions, context: CommandContext): Promise<CronNode | null> {
  const { terminal, environment } = context;
  // The stored token is in the data directory, which is known only once the settings have been validated.
  const placeholder = generateToken();
  const defaults = { apiToken: placeholder, stopTimeout: `${SHORT_STOP_TIMEOUT_MS}ms` };
  const configuration = loadConfigurationOrReport(options, environment, terminal, defaults);
  if (configuration === null || !(await checkNode(configuration, context, options.dryRun))) return null;
  const { values, sources } = configuration;
  const isAlone = values.peers.length === 0 && !values.join && values.role !== SENDER_NODE;
  const start: CronNode['start'] = async (run) => {
    const tokenFile = values.apiToken === placeholder ? resolve(values.dataDir, TOKEN_FILE_NAME) : null;
    const stored = tokenFile === null ? null : readOrCreateToken(tokenFile);
    if (stored?.ok === false) return printUsageError(terminal, escapeControlCharacters(stored.error));
    const token = stored?.value ?? values.apiToken;
    const namespace = options.namespace ?? (environment.XCRON_NAMESPACE || null);
    let runnerCode: ExitCode = EXIT_CODES.done;
    const withToken = { ...configuration, values: { ...values, apiToken: token } };
    const nodeCode = await startCheckedNode(withToken, context, async (server) => {
      if (tokenFile !== null)
        terminal.out(`sign in with the token in ${tokenFile}, which is also the --api-token-file`);
      trustOwnIssuer(values);
      runnerCode = await run(createApiClient({ server, token, namespace }), isAlone);
    });
    return nodeCode || runnerCode;
  };
  const hasRelay = values.smtpUrl !== null && values.mailAllow.length > 0;
  const sendmail = chooseSendmail(options, sources.onFailureUrl !== 'default', hasRelay);
  return { sendmail, isNew: isAlone && !hasNodeData(values.dataDir), start };
}
