import { resolve } from 'node:path';
import { TAG_CHARS_MAX } from '../../api/http/limits.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { SHORT_STOP_TIMEOUT_MS } from '../../node/limits.ts';
import { SENDER_NODE } from '../../raft/types.ts';
import { parseSchedule } from '../../schedule/parse.ts';
import { dependsOnTaskId, previewFires } from '../../schedule/preview.ts';
import { SETTING_NAMES, toCliFlag } from '../../server/config/settings.ts';
import { APP_PATTERN } from '../../tasks/jobs/job-type.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { type ApiClient, createApiClient } from '../client/api-client.ts';
import { openClient, printUsageError } from '../client/server-options.ts';
import { findSystemTimeZone } from '../import/system-time-zone.ts';
import { scheduleForcedExit } from '../process-exit.ts';
import { generateToken, readOrCreateToken, TOKEN_FILE_NAME } from '../serve/node-token.ts';
import { trustOwnIssuer } from '../serve/own-issuer.ts';
import { loadConfigurationOrReport } from '../serve/print-problems.ts';
import { checkNode, startCheckedNode } from '../serve/serve.ts';
import type { Terminal } from '../terminal.ts';
import { openCommandStreams } from './command-streams.ts';
import type { CronOptions } from './cron-options.ts';
import { CronProcess } from './cron-process.ts';
import { CrontabFiles } from './crontab-files.ts';
import { toOwnerTag } from './line-schedules.ts';
import { listLinkWarnings } from './link-preview.ts';
import { type Crontab, toCrontab, toYearBounds } from './load-crontab.ts';

const EMBEDDED_APP = 'cron';
const APP_CHARS_MAX = TAG_CHARS_MAX - toOwnerTag('').length;
const PREVIEWED_RUNS = 3;

/** Runs the crontab with a node until the process is stopped. */
type RunWithNode = (api: ApiClient, isAlone: boolean) => Promise<ExitCode>;

/** `xcron cron`: checks the files, and then runs them with a server or with an embedded node. */
export async function runCron(
  paths: readonly string[],
  options: CronOptions,
  given: CommandContext,
): Promise<ExitCode> {
  const terminal =
    options.passthroughLogs && !options.dryRun ? { ...given.terminal, out: given.terminal.err } : given.terminal;
  // An embedded node adds variables, which commands must not inherit.
  const environment = { ...given.environment };
  const context = { ...given, terminal, environment };
  if (process.platform === 'win32') return printUsageError(terminal, 'xcron cron needs a POSIX system');
  const print = (message: string): void => terminal.err(escapeControlCharacters(`xcron: ${message}`));
  const files = new CrontabFiles(paths, options, print);
  const unusable = files.load();
  // A bad file fails the start only if it is an argument. One in a directory stops no other, but fails `--dry-run`.
  if (unusable.some((path) => files.isArgument(path))) return EXIT_CODES.usage;
  const system = findSystemTimeZone();
  const crontab = toCrontab(files.files, system.zone, options, options.dryRun ? print : () => {});
  // An existing app may have stored the zone that was misread. `--dry-run` does not see that zone.
  if (!crontab.ok && (options.dryRun || system.misread === null)) return printUsageError(terminal, crontab.error);
  if (crontab.ok && options.dryRun) {
    for (const warning of listLinkWarnings(crontab.value, options.app ?? EMBEDDED_APP, Date.now()))
      print(`warning: ${warning}`);
    printPreview(crontab.value, terminal);
    return unusable.length > 0 ? EXIT_CODES.usage : EXIT_CODES.done;
  }
  const hasServer = (options.server ?? (environment.XCRON_SERVER || undefined)) !== undefined;
  const { app = hasServer ? undefined : EMBEDDED_APP } = options;
  if (app === undefined) return printUsageError(terminal, 'with a server, --app is required: one app is one crontab');
  if (!new RegExp(APP_PATTERN).test(app) || app.length > APP_CHARS_MAX)
    return printUsageError(terminal, `--app must be up to ${APP_CHARS_MAX} lowercase letters, digits and hyphens`);
  try {
    (await openCommandStreams('', [{ write() {}, flush() {} }], async () => {})).release();
  } catch (error) {
    print(`commands need the program mkfifo, and a writable TMPDIR or /dev/shm: ${(error as Error).message}`);
    return EXIT_CODES.usage;
  }
  const cron = new CronProcess({ paths, files, system, app, options, context, print });
  const run: RunWithNode = (api, isAlone) => cron.run(api, isAlone);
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
  const defaults = { apiToken: placeholder, stopTimeout: `${SHORT_STOP_TIMEOUT_MS}ms` };
  const configuration = loadConfigurationOrReport(options, environment, terminal, defaults);
  if (configuration === null || !checkNode(configuration, context)) return EXIT_CODES.usage;
  const { values } = configuration;
  const tokenFile = values.apiToken === placeholder ? resolve(values.dataDir, TOKEN_FILE_NAME) : null;
  const stored = tokenFile === null ? null : readOrCreateToken(tokenFile);
  if (stored?.ok === false) return printUsageError(terminal, escapeControlCharacters(stored.error));
  const token = stored?.value ?? values.apiToken;
  const namespace = options.namespace ?? (environment.XCRON_NAMESPACE || null);
  let runnerCode: ExitCode = EXIT_CODES.done;
  const withToken = { ...configuration, values: { ...values, apiToken: token } };
  const nodeCode = await startCheckedNode(withToken, context, async (server) => {
    if (tokenFile !== null) terminal.out(`sign in with the token in ${tokenFile}, which is also the --api-token-file`);
    trustOwnIssuer(values);
    const isAlone = values.peers.length === 0 && !values.join && values.role !== SENDER_NODE;
    runnerCode = await run(createApiClient({ server, token, namespace }), isAlone);
  });
  return nodeCode || runnerCode;
}

const formatAlertAfter = (runs = 1): string | null => (runs === 1 ? null : `${runs} failed runs in a row`);

function printPreview(crontab: Crontab, terminal: Terminal): void {
  const hasSeveralFiles = new Set(crontab.lines.map(({ path }) => path)).size > 1;
  for (const entry of crontab.lines) {
    const { line, path, name, user, schedule, timezone: ownZone, command, input } = entry;
    const timezone = ownZone ?? crontab.timezone;
    const nowMs = Date.now();
    const parsed = schedule === null ? null : parseSchedule(schedule, { timezone, dst: 'once', nowMs, seed: name });
    const isPredictable = parsed?.ok && parsed.value.kind === 'cron' && !dependsOnTaskId(parsed.value);
    const [fromMs, toMs] = toYearBounds(entry, timezone) ?? [0, Infinity];
    const fires = isPredictable ? previewFires(parsed.value, Math.max(nowMs, fromMs - 1), PREVIEWED_RUNS) : [];
    const next = fires.filter(({ atMs }) => atMs <= toMs);
    const when = schedule === null ? 'at the start, on each machine' : `${schedule} (${timezone})`;
    const rows = {
      file: hasSeveralFiles ? path : null,
      user,
      command,
      input,
      alerts: schedule === null ? null : entry.mailUrl,
      'alert at': schedule === null ? null : formatAlertAfter(entry.settings.alert_after),
      when,
      after: entry.settings.after?.join(', '),
      next: next.map(({ local }) => local).join(', '),
    };
    terminal.out(`line ${line}: ${name}`);
    for (const [label, value] of Object.entries(rows))
      if (value) terminal.out(`  ${label.padEnd(8)} ${escapeControlCharacters(value)}`);
  }
}
