import { loadConfigurationOrReport } from '../../src/cli/serve/configuration.ts';
import { runNode } from '../../src/cli/serve/run-node.ts';
import { openProcessTerminal } from '../../src/cli/terminal.ts';
import { runEmbeddedNode } from '../../src/embedded/run-inside.ts';
import { prewarm } from '../../src/node/begun-ahead.ts';

/** A node in its own process or inside a program, that looks for room on its disk without waiting. */
const LOOK_EVERY_MS = 10;
const [, , dataDir = '', where] = process.argv;
if (where === 'inside') {
  const log = (entry: object) => console.log(JSON.stringify(entry));
  const node = await runEmbeddedNode({ dataDir, log, settings: { log_level: 'info' } }, LOOK_EVERY_MS);
  console.log(`listens on ${node.url}`);
  process.once('SIGTERM', () => void node.stop());
} else await runAlone();

async function runAlone(): Promise<void> {
  const terminal = openProcessTerminal();
  const configuration = loadConfigurationOrReport({ httpPort: '0', dataDir }, {}, terminal);
  if (configuration !== null)
    process.exitCode = await runNode(configuration.values, null, terminal, prewarm(), LOOK_EVERY_MS);
}
