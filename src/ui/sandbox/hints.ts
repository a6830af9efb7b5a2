import type { Sandbox } from './sandbox.ts';

/** Suggests the next thing for a first-time visitor to try in the sandbox. */
export function nextSandboxHint({
  nodes,
  scenario,
  moments,
}: Pick<Sandbox, 'nodes' | 'scenario' | 'moments'>): string | null {
  if (moments.length === 1) return 'Press “Play” or “Next step”. You can stop a node at any step.';
  const last = moments.at(-1);
  const actions = scenario.actions.filter(({ atUs }) => atUs >= (scenario.fromUs ?? 0));
  const [action] = actions;
  if (actions.length === 1 && last !== undefined && action?.atUs === Math.round(last.atMs * 1_000))
    return 'Press “Next step” to see what happens.';
  if (last?.isIdle !== true) return null;
  const leader = nodes.find(({ role }) => role === 'leader')?.node;
  const stopped = nodes.find(({ role }) => role === null)?.node;
  const partitioned = nodes.find(({ isCutOff }) => isCutOff)?.node;
  const slow = nodes.find(({ isSlow }) => isSlow)?.node;
  const isUntried = (what: string): boolean => scenario.actions.every((action) => action.what !== what);
  if (leader !== undefined && isUntried('stop')) return `Stop ${leader}, and see which node becomes the leader.`;
  if (leader !== undefined && isUntried('schedule')) return 'Create a task, and follow it to the target.';
  if (stopped !== undefined) return `Start ${stopped} again, and see how it catches up.`;
  if (partitioned !== undefined) return `Reconnect ${partitioned}.`;
  if (leader !== undefined && isUntried('cut'))
    return `Create a task, and cut the network of ${leader} at any step before the result is committed.`;
  if (slow !== undefined) return `Restore the disk of ${slow}.`;
  if (isUntried('slow')) return 'Slow down a disk, and see which node waits for it when you create a task.';
  return 'Break two nodes, or copy the link to share this scenario.';
}
