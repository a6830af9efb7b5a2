import { loadConfigurationOrReport } from '../../src/cli/serve/print-problems.ts';
import { runNode } from '../../src/cli/serve/run-node.ts';
import { openProcessTerminal } from '../../src/cli/terminal.ts';
import { runEmbeddedNode } from '../../src/embedded/run.ts';
import { prewarm } from '../../src/node/startup/prewarm.ts';

/** Runs a node, standalone or embedded, with a very short poll interval for free disk space. */
const POLL_INTERVAL_MS = 10;
const [, , dataDir = '', mode, alertUrl = ''] = process.argv;
if (mode === 'inside') {
  const log = (entry: object) => console.log(JSON.stringify(entry));
  const node = await runEmbeddedNode(
    { dataDir, log, settings: { log_level: 'info', on_failure_url: alertUrl, insecure_open: true } },
    POLL_INTERVAL_MS,
  );
  console.log(`listens on ${node.url}`);
  process.once('SIGTERM', () => void node.stop());
} else await runStandalone();

async function runStandalone(): Promise<void> {
  const terminal = openProcessTerminal();
  const configuration = loadConfigurationOrReport({ httpPort: '0', dataDir, onProblemUrl: alertUrl }, {}, terminal);
  if (configuration !== null)
    process.exitCode = await runNode(configuration.values, null, terminal, prewarm(), {
      diskPollIntervalMs: POLL_INTERVAL_MS,
    });
}
