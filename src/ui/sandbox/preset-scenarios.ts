import type { SandboxActionKind } from './scenario.ts';

/**
 * A built-in sandbox scenario. It names no times or nodes, so it works in every version: each action waits until the
 * cluster is idle, and then targets the current leader or a follower.
 */
export interface PresetScenario {
  /** The URL fragment that selects the scenario. */
  readonly name: string;
  /** The link text, which completes "Watch what happens when". */
  readonly title: string;
  readonly actions: readonly PresetAction[];
}

export interface PresetAction {
  readonly what: SandboxActionKind;
  /** The node to act on. Defaults to the node whose fault the action ends. */
  readonly who?: 'leader' | 'follower';
  /** Runs right after the previous action, without waiting for the cluster to be idle. */
  readonly isImmediate?: boolean;
}

export const PRESET_SCENARIOS: readonly PresetScenario[] = [
  {
    name: 'leader-dies',
    title: 'the leader dies',
    actions: [{ what: 'task', who: 'leader' }, { what: 'stop', who: 'leader' }, { what: 'start' }],
  },
  {
    name: 'network-cut',
    title: 'the network is cut in two',
    actions: [
      { what: 'cut', who: 'leader' },
      { what: 'task', who: 'leader', isImmediate: true },
      { what: 'task', who: 'leader' },
      { what: 'mend' },
    ],
  },
  {
    name: 'slow-disk',
    title: 'a disk is slow',
    actions: [
      { what: 'slow', who: 'follower' },
      { what: 'task', who: 'leader' },
      { what: 'slow', who: 'follower' },
      { what: 'task', who: 'leader' },
    ],
  },
  {
    name: 'one-was-away',
    title: 'a node was down',
    actions: [
      { what: 'stop', who: 'follower' },
      { what: 'task', who: 'leader' },
      { what: 'task', who: 'leader' },
      { what: 'start' },
    ],
  },
];
