import { existsSync } from 'node:fs';
import { prewarm } from '../../node/begun-ahead.ts';
import { hasNodeData } from '../../node/holds-node.ts';
import { type Asked, EXIT, type ExitCode } from '../action.ts';
import { configurationInWords, configurationOf, type NodeFlags, peeringOf, readText } from './configuration.ts';
import { newNodeProblems } from './new-node.ts';

/**
 * libuv has four threads by default and uses half of them for DNS lookups. Then only two names are looked up at a time,
 * and each takes 10 s and more if its DNS servers are dead. A waiting thread costs only some 10 KB.
 */
const POOL_THREADS_MIN = 32;

/** Checks the configuration before any heavy module is loaded. */
export async function serve(flags: NodeFlags, printConfig: boolean, asked: Asked): Promise<ExitCode> {
  const configuration = configurationOf(flags, asked.environment, asked.terminal);
  if (configuration === null) return EXIT.usage;
  if (printConfig) for (const line of configurationInWords(configuration)) asked.terminal.out(line);
  const problems = newNodeProblems(configuration, {
    environment: asked.environment,
    workingDirectory: process.cwd(),
    configurationFile: configuration.file,
    exists: existsSync,
    holdsNode: hasNodeData,
  });
  for (const problem of problems) asked.terminal.err(`xcron: ${problem}`);
  if (problems.length > 0) return EXIT.usage;
  if (printConfig) return EXIT.done;
  const peering = peeringOf(configuration.values, readText);
  if (!peering.ok) {
    for (const problem of peering.error) asked.terminal.err(`xcron: ${problem}`);
    return EXIT.usage;
  }
  // Set before anything uses the thread pool, because libuv reads this variable only once.
  process.env.UV_THREADPOOL_SIZE = String(Math.max(POOL_THREADS_MIN, Number(process.env.UV_THREADPOOL_SIZE) || 0));
  const begun = prewarm();
  const { runNode } = await import('./run-node.ts');
  return runNode(configuration.values, peering.value, asked.terminal, begun);
}
