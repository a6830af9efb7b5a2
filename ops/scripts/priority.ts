import { constants, getPriority, setPriority } from 'node:os';

/** Lets a process, and those that it starts, use mainly the CPU time that others leave. */
export function lowerPriority(pid: number): void {
  // Only root may raise a priority that is already lower.
  setPriority(pid, Math.max(getPriority(pid), constants.priority.PRIORITY_BELOW_NORMAL));
}
