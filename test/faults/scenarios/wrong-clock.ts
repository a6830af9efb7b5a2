import { sleep, until } from '../../harness/wait.ts';
import { ExemptionCounter, formatExemptions } from '../../sim/exemptions.ts';
import { type ClockChangeTiming, clockCaseOfRound } from '../clocks/cases.ts';
import { checkClockTask } from '../clocks/checker.ts';
import { type ClockRound, formatClockTable } from '../clocks/table.ts';
import { createPlannedTasks, observeTasks, planTasks, planTasksWhileWrong } from '../clocks/tasks.ts';
import { collectDiagnostics, createWarningCollector, type NodeDiagnostics } from '../node-diagnostics.ts';
import { openSink } from '../sink.ts';
import { checkNodeState, runRounds } from './rounds.ts';
import type { Scenario } from './scenario.ts';
import { launchSingleNode } from './single-node.ts';

const MINUTE_MS = 60_000;
const CALLS = 3;
const WAIT_TIMEOUT_MS = 60_000;
/** Longer than the window in which the misfire policy still sends every late due time. */
const WRONG_MS_MIN = 15_000;
/** A duplicate callback would arrive within this time. */
const DUPLICATE_WINDOW_MS = 10_000;
const CLOCK_TOLERANCE_MS = 5_000;

/** Models small machines that boot with a wrong clock and sync it later, and clocks that are set manually. */
export const wrongClockScenario: Scenario = {
  name: 'wrong-clock',
  goal: 'the clock of a lone node is an hour or ten years ahead or behind for a while: a minute after it is right, all tasks are due when their schedules say, nothing is sent twice, what was skipped is listed, and the node says what it noticed',
  async run(context) {
    const warnings = createWarningCollector();
    const sink = await openSink(null);
    const rounds: ClockRound[] = [];
    const exemptions = new ExemptionCounter();
    try {
      const outcome = await runRounds(context, async (round) => {
        const clockCase = clockCaseOfRound(round);
        context.log(`round ${round}: ${clockCase.name}`);
        const single = await launchSingleNode(context, `alone-${round}`, warnings, 'movable');
        const { node, environment } = single;
        let downtimeMs = 0;
        const setClock = async (byMs: number, moment: ClockChangeTiming): Promise<number> => {
          const restarts = moment === 'at a start';
          const endsMs = Date.now();
          if (restarts) await node.stop('SIGTERM');
          single.shiftClock(byMs);
          const setAtMs = Date.now();
          if (restarts) await single.start();
          downtimeMs += Date.now() - endsMs;
          await until(
            async () => Math.abs((await fetchNodeClockMs(node.url)) - Date.now() - byMs) < CLOCK_TOLERANCE_MS,
            () => 'the node does not see the new clock',
            WAIT_TIMEOUT_MS,
          );
          return restarts ? setAtMs : Date.now();
        };
        const callsOf = (id = '') => sink.callbacks.filter(({ taskId }) => taskId === id);
        const waitForCallbacks = (id: string | undefined, what: string): Promise<void> => {
          const before = callsOf(id).length;
          return until(
            () => callsOf(id).length >= before + CALLS,
            () => `a task that is due every second is not called ${what}`,
            WAIT_TIMEOUT_MS,
          );
        };
        try {
          const before = await createPlannedTasks(node.url, sink, planTasks(Date.now()), false);
          await waitForCallbacks(before[0]?.id, 'at first');
          const wrongMs = await setClock(clockCase.byMs, clockCase.wrong);
          const meanwhile = await createPlannedTasks(node.url, sink, planTasksWhileWrong(Date.now()), true);
          await waitForCallbacks(meanwhile[0]?.id, 'by the wrong clock');
          await sleep(Math.max(0, wrongMs + WRONG_MS_MIN - Date.now()));
          const whileWrong = await collectDiagnostics(node, warnings, environment);

          const rightMs = await setClock(0, clockCase.right);
          const minuteMs = Math.ceil(Date.now() / MINUTE_MS) * MINUTE_MS;
          await sleep(minuteMs + DUPLICATE_WINDOW_MS - Date.now());
          const untilMs = Date.now();
          const created = [...before, ...meanwhile];
          const timeline = { byMs: clockCase.byMs, wrongMs, rightMs, downtimeMs, untilMs };
          const tasks = (await observeTasks(node.url, created)).map((task) => ({
            kind: task.kind,
            result: checkClockTask(task, sink.callbacks, timeline, exemptions),
          }));
          const afterCorrection = await collectDiagnostics(node, warnings, environment);
          const both = (where: 'readyz' | 'log' | 'doctor') => [...whileWrong[where], ...afterCorrection[where]];
          const diagnostics = { readyz: both('readyz'), log: both('log'), doctor: both('doctor') };
          rounds.push({ clockCase, tasks, diagnostics });
          const broken = [
            ...tasks.flatMap(({ result }) => result.broken),
            ...checkNodeState(node.nodeId, afterCorrection, created),
            ...(['readyz', 'log', 'doctor'] as const)
              .filter((where) => !diagnostics[where].some((message) => message.includes('clock')))
              .map((where) => `${where} says nothing of the clock`),
          ];
          return {
            diagnostics: new Map<string, NodeDiagnostics>([
              ['while wrong, the node', whileWrong],
              ['then, the node', afterCorrection],
            ]),
            broken,
          };
        } finally {
          await node.stop('SIGKILL');
        }
      });
      for (const line of formatClockTable(rounds)) context.log(line);
      context.log(formatExemptions('faults', [exemptions.counts]));
      return outcome;
    } finally {
      await sink.close();
    }
  },
};

/** Returns the node's clock, from the Date header. A running node sees a clock change only after a second or more. */
async function fetchNodeClockMs(url: string): Promise<number> {
  const { headers } = await fetch(`${url}/livez`);
  return Date.parse(headers.get('date') ?? '');
}
