import { RUN_NUMBER_PATTERN, TASK_ID_PATTERN } from '../../route.ts';
import { parseFragment } from '../fragment.ts';

/** Identifies the subject of the inspector. Each kind has one or more state machines. */
export type ActorRef =
  | { readonly kind: 'node' | 'task' | 'target'; readonly id: string }
  | { readonly kind: 'run'; readonly id: string; readonly taskId: string; readonly run: number };

/** The machines that the inspector shows for each kind of subject. The first one is the default. */
export const MACHINES_BY_KIND = {
  node: ['raft-role', 'node', 'leader-term', 'shutdown', 'state-repair', 'state-transfer', 'fencing'],
  task: ['task'],
  run: ['execution', 'attempt'],
  target: ['target'],
} as const satisfies Record<ActorRef['kind'], readonly string[]>;

/** The inspector's URL fragment: `#actor=KIND:ID`, with an optional `machine` and `attempt`. */
export interface ActorLink {
  /** Null if the fragment selects no actor, and `invalid` if its value is malformed. */
  readonly actor: ActorRef | 'invalid' | null;
  readonly machine: string | null;
  readonly attempt: number | null;
}

export function parseActorLink(hash: string): ActorLink {
  const fields = parseFragment(hash);
  const actor = fields.get('actor');
  const attempt = fields.get('attempt') ?? '';
  return {
    actor: actor === null ? null : parseActorRef(actor),
    machine: fields.get('machine'),
    attempt: RUN_NUMBER_PATTERN.test(attempt) ? Number(attempt) : null,
  };
}

function parseActorRef(text: string): ActorRef | 'invalid' {
  const [, kind, id = ''] = /^(\w+):(.+)$/s.exec(text) ?? [];
  if (kind === 'node' || (kind === 'task' && TASK_ID_PATTERN.test(id))) return { kind, id };
  if (kind === 'target' && /^(?:https?|xcron|smtp):\/\/./.test(id) && URL.canParse(id)) return { kind, id };
  const [taskId = '', run = '', ...rest] = id.split('/');
  const isRun = kind === 'run' && TASK_ID_PATTERN.test(taskId) && RUN_NUMBER_PATTERN.test(run) && rest.length === 0;
  return isRun ? { kind, id, taskId, run: Number(run) } : 'invalid';
}

export function formatActorLink(
  { kind, id }: Pick<ActorRef, 'kind' | 'id'>,
  machine?: string,
  attempt?: number,
): string {
  const options = `${machine === undefined ? '' : `&machine=${machine}`}${attempt === undefined ? '' : `&attempt=${attempt}`}`;
  return `#actor=${kind}:${kind === 'run' ? id : encodeURIComponent(id)}${options}`;
}
