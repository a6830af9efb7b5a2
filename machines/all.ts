import type { AnyStateMachine } from 'xstate';
import { attemptMachine } from './attempt.ts';
import { executionMachine } from './execution.ts';
import { fencingMachine } from './fencing.ts';
import { leaderTermMachine } from './leader-term.ts';
import { nodeMachine } from './node.ts';
import { raftRoleMachine } from './raft-role.ts';
import { shutdownMachine } from './shutdown.ts';
import { stateRepairMachine } from './state-repair.ts';
import { stateTransferMachine } from './state-transfer.ts';
import { targetMachine } from './target.ts';
import { taskMachine } from './task.ts';

/** All state machines by name. The diagram generator, the debugger and the path-coverage tests read this registry. */
export const machines: Readonly<Record<string, AnyStateMachine>> = {
  'raft-role': raftRoleMachine,
  task: taskMachine,
  execution: executionMachine,
  attempt: attemptMachine,
  target: targetMachine,
  node: nodeMachine,
  'leader-term': leaderTermMachine,
  shutdown: shutdownMachine,
  'state-repair': stateRepairMachine,
  'state-transfer': stateTransferMachine,
  fencing: fencingMachine,
};
