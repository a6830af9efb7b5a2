import { findProgram } from '../../../ops/tools/system-tools.ts';
import { cleanEnvironment } from '../../checks/clean-environment.ts';
import { GO_MISSING, hasGo } from '../../checks/go.ts';
import { buildGoWorker, findPythonWorker, TYPESCRIPT_WORKER } from '../../checks/workers/commands.ts';
import type { Command } from '../../checks/workers/testbed.ts';
import { WorkerProcess } from '../../checks/workers/worker-process.ts';
import type { ScenarioContext } from '../scenarios/scenario.ts';

const CONCURRENCY = 8;

/** Returns the worker programs of the conformance suite by language, and logs those that this machine cannot run. */
export function findWorkerCommands({ directory, log }: ScenarioContext): ReadonlyMap<string, Command> {
  const commands = new Map([['typescript', TYPESCRIPT_WORKER]]);
  if (findProgram('python3') !== null) commands.set('python', findPythonWorker('sync'));
  else log('skipped: the Python worker: python3 is not installed');
  if (hasGo) commands.set('go', buildGoWorker(directory));
  else log(`skipped: the Go worker: ${GO_MISSING}`);
  return commands;
}

interface WorkerOptions {
  readonly command: Command;
  readonly name: string;
  readonly urls: readonly string[];
  readonly directory: string;
}

export function startWorker(cleanup: AsyncDisposableStack, options: WorkerOptions): WorkerProcess {
  const { command, name, urls, directory } = options;
  const commandLine = [...command, 'work', urls.join(','), name, String(CONCURRENCY)];
  const worker = new WorkerProcess(commandLine, directory, cleanEnvironment());
  cleanup.defer(() => worker.signal('SIGKILL'));
  return worker;
}
