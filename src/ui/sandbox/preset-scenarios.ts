import type { SandboxActionKind } from './scenario.ts';

/**
 * A built-in sandbox scenario. It names no times or nodes, so it works in every version: each action waits for an
 * event, and then targets the current leader or a follower. The first election is not shown.
 */
export interface PresetScenario {
  /** The URL fragment that selects the scenario. */
  readonly name: string;
  /** The link text, which completes "Watch what happens when". */
  readonly title: string;
  /** The actions that run before the narration starts. */
  readonly setup: readonly Omit<PresetAction, 'after'>[];
  readonly actions: readonly PresetAction[];
}

export interface PresetAction {
  readonly what: SandboxActionKind;
  /** The node to act on. Defaults to the node whose fault the action ends. */
  readonly who?: 'leader' | 'follower';
  /** The event that triggers the action. By default, the action waits until the cluster is idle. */
  readonly after?: 'previous step' | 'task is due' | 'callback received';
}

const CREATE_TASK = { what: 'schedule', who: 'leader' } as const;

export const PRESET_SCENARIOS: readonly PresetScenario[] = [
  {
    // The new leader claims the run, and the callback arrives once.
    name: 'leader-dies',
    title: 'the leader dies as a task is due',
    setup: [CREATE_TASK],
    actions: [{ what: 'stop', who: 'leader', after: 'task is due' }, { what: 'start' }],
  },
  {
    // The result is not committed yet, so the request is repeated with the same `webhook-id`.
    name: 'sender-dies',
    title: 'the sender dies after sending',
    setup: [CREATE_TASK],
    actions: [{ what: 'stop', who: 'leader', after: 'callback received' }],
  },
  {
    // The old leader cannot commit its claim, so only the new leader sends the callback.
    name: 'network-cut',
    title: 'the network is cut in two',
    setup: [CREATE_TASK],
    actions: [{ what: 'cut', who: 'leader', after: 'task is due' }, { what: 'reconnect' }],
  },
  {
    // One slow disk causes no delay, but two delay the cluster.
    name: 'slow-disk',
    title: 'a disk is slow',
    setup: [],
    actions: [
      { what: 'slow', who: 'follower', after: 'previous step' },
      { ...CREATE_TASK, after: 'previous step' },
      { what: 'slow', who: 'follower' },
      CREATE_TASK,
    ],
  },
  {
    // Two nodes deliver the callback, and the third catches up.
    name: 'one-was-away',
    title: 'a node was down',
    setup: [{ what: 'stop', who: 'follower' }, CREATE_TASK],
    actions: [{ what: 'start' }],
  },
];
