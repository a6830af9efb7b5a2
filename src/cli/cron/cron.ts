import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { TAG_CHARS_MAX } from '../../http/limits.ts';
import { dependsOnTaskId, previewFires } from '../../schedule/preview.ts';
import { SETTING_NAMES, toCliFlag } from '../../server/config/settings.ts';
import { APP_PATTERN } from '../../tasks/jobs/job-type.ts';
import { escapeControlCharacters } from '../../text/untrusted-text.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { type ApiClient, createApiClient } from '../client/api-client.ts';
import { openClient, printUsageError } from '../client/server-options.ts';
import { scheduleForcedExit, TERMINATION_SIGNALS, waitForStopSignal } from '../process-exit.ts';
import { loadConfigurationOrReport } from '../serve/print-problems.ts';
import { checkNode, startCheckedNode } from '../serve/serve.ts';
import type { Terminal } from '../terminal.ts';
import type { CronOptions } from './cron-options.ts';
import { CronRunner } from './cron-runner.ts';
import { LineExecutor } from './line-executor.ts';
import { toOwnerTag } from './line-schedules.ts';
import { type Crontab, loadCrontab } from './load-crontab.ts';
import { generateToken, readOrCreateToken, TOKEN_FILE_NAME } from './node-token.ts';

const EMBEDDED_APP = 'cron';
const APP_CHARS_MAX = TAG_CHARS_MAX - toOwnerTag('').length;
const PREVIEWED_RUNS = 3;

/** Runs the crontab with a node until the process is stopped. */
type RunWithNode = (api: ApiClient, isAlone: boolean) => Promise<ExitCode>;

/** `xcron cron`: checks the file, and then runs it with a server or with an embedded node. */
export async function runCron(path: string, options: CronOptions, given: CommandContext): Promise<ExitCode> {
  // An embedded node adds variables, which commands must not inherit.
  const context = { ...given, environment: { ...given.environment } };
  const { terminal, environment } = context;
  if (process.platform === 'win32') return printUsageError(terminal, 'xcron cron needs a POSIX system');
  const loaded = loadCrontab(path, options, terminal);
  if (loaded === null) return EXIT_CODES.usage;
  let crontab = loaded;
  if (options.dryRun === true) return printPreview(crontab, terminal);
  const hasServer = (options.server ?? (environment.XCRON_SERVER || undefined)) !== undefined;
  const { app = hasServer ? undefined : EMBEDDED_APP } = options;
  if (app === undefined) return printUsageError(terminal, 'with a server, --app is required: one app is one crontab');
  if (!new RegExp(APP_PATTERN).test(app) || app.length > APP_CHARS_MAX)
    return printUsageError(terminal, `--app must be up to ${APP_CHARS_MAX} lowercase letters, digits and hyphens`);
  let runner: CronRunner | null = null;
  let isStopping = false;
  const use = (next: Crontab): void => {
    crontab = next;
    if (runner !== null) terminal.out(`xcron: running ${escapeControlCharacters(path)} as ${app}, in ${next.timezone}`);
    runner?.use(next);
  };
  // A pipe would be empty the second time.
  const isPipe = statSync(path, { throwIfNoEntry: false })?.isFIFO() === true;
  process.on('SIGHUP', () => {
    const next = isStopping || isPipe ? null : loadCrontab(path, options, terminal);
    if (next === null) terminal.err('xcron: the crontab was not reloaded, and the previous one stays in use');
    else use(next);
  });
  const run: RunWithNode = (api, isAlone) => {
    const executor = new LineExecutor(options, context);
    runner = new CronRunner({ api, url: api.server, app, executor, terminal, isAlone });
    void waitForStopSignal(() => executor.terminateAll(), TERMINATION_SIGNALS).then(() => {
      isStopping = true;
      if (executor.runningCount > 0)
        terminal.err(`xcron: waiting for running commands (${executor.runningCount}); a second signal ends them`);
      return runner?.stop(EXIT_CODES.done);
    });
    use(crontab);
    return runner.stopped;
  };
  return hasServer ? runWithServer(options, context, run) : runWithEmbeddedNode(options, context, run);
}

async function runWithServer(options: CronOptions, context: CommandContext, run: RunWithNode): Promise<ExitCode> {
  const setting = SETTING_NAMES.find((name) => name !== 'apiTokenFile' && options[name] !== undefined);
  if (setting !== undefined)
    return printUsageError(context.terminal, `${toCliFlag(setting)} configures an embedded node, but a server is set`);
  const api = openClient(options, context);
  if (api === null) return EXIT_CODES.usage;
  const code = await run(api, false);
  scheduleForcedExit(code);
  return code;
}

/** The node always requires a token. Without one, any local user could start the lines of root. */
async function runWithEmbeddedNode(options: CronOptions, context: CommandContext, run: RunWithNode): Promise<ExitCode> {
  const { terminal, environment } = context;
  // The stored token is in the data directory, which is known only once the settings have been validated.
  const placeholder = generateToken();
  const configuration = loadConfigurationOrReport(options, environment, terminal, { apiToken: placeholder });
  if (configuration === null || !checkNode(configuration, context)) return EXIT_CODES.usage;
  const { values } = configuration;
  const tokenFile = values.apiToken === placeholder ? resolve(values.dataDir, TOKEN_FILE_NAME) : null;
  const stored = tokenFile === null ? null : readOrCreateToken(tokenFile);
  if (stored?.ok === false) return printUsageError(terminal, escapeControlCharacters(stored.error));
  const token = stored?.value ?? values.apiToken;
  const namespace = options.namespace ?? (environment.XCRON_NAMESPACE || null);
  let runnerCode: ExitCode = EXIT_CODES.done;
  const withToken = { ...configuration, values: { ...values, apiToken: token } };
  const nodeCode = await startCheckedNode(withToken, context, async (url) => {
    if (tokenFile !== null) terminal.out(`sign in with the token in ${tokenFile}, which is also the --api-token-file`);
    // A certificate names the advertised host, and rarely the loopback address.
    const server = url.startsWith('https:') ? (values.httpUrl ?? url) : url;
    runnerCode = await run(createApiClient({ server, token, namespace }), values.peers.length === 0 && !values.join);
  });
  return nodeCode || runnerCode;
}

function printPreview({ lines }: Crontab, terminal: Terminal): ExitCode {
  for (const { line, name, user, schedule, parsedSchedule, timezone, command, input } of lines) {
    const isPredictable = parsedSchedule?.kind === 'cron' && !dependsOnTaskId(parsedSchedule);
    const next = isPredictable ? previewFires(parsedSchedule, Date.now(), PREVIEWED_RUNS) : [];
    const when = schedule === null ? 'at the start, on each machine' : `${schedule} (${timezone})`;
    const rows = { user, command, input, when, next: next.map(({ local }) => local).join(', ') };
    terminal.out(`line ${line}: ${name}`);
    for (const [label, value] of Object.entries(rows))
      if (value) terminal.out(`  ${label.padEnd(8)} ${escapeControlCharacters(value)}`);
  }
  return EXIT_CODES.done;
}
