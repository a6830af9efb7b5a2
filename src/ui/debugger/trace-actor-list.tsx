import { useState } from 'preact/hooks';
import { findDowntimeAt } from '../../trace/node-downtime.ts';
import type { TraceIndex } from '../../trace/trace-index.ts';
import { escapeBidiOverrides } from '../components/names.ts';
import type { TraceActors, TracedActor } from './trace-actors.ts';

const ROWS_MAX = 7;
const SEARCH_CHARS_MAX = 200;
const GROUPS = [
  ['node', 'Nodes'],
  ['task', 'Tasks'],
  ['run', 'Runs'],
  ['target', 'Targets'],
] as const;

/** What the page shows of a trace. `Messages` lists the Raft messages between the nodes. */
export type TraceSubject = 'Replay' | 'Messages' | TracedActor;

export function formatActorName({ taskNames }: TraceActors, { kind, id }: TracedActor): string {
  if (kind === 'node' || kind === 'target') return escapeBidiOverrides(id);
  const [taskId = '', run] = id.split('/');
  return escapeBidiOverrides(`${run === undefined ? '' : `#${run} `}${taskNames.get(taskId) ?? taskId}`);
}

interface TraceActorListProps {
  readonly trace: TraceIndex;
  readonly actors: TraceActors;
  readonly lineIndex: number;
  readonly hasReplay: boolean;
  readonly subject: TraceSubject;
  readonly onSelect: (subject: TraceSubject) => void;
}

/** The views of a trace, and its actors with their states at the selected line. */
export function TraceActorList({ trace, actors, lineIndex, hasReplay, subject, onSelect }: TraceActorListProps) {
  const [typed, setTyped] = useState('');
  const text = typed.trim().toLowerCase();
  const matches = (actor: TracedActor): boolean =>
    text === '' || `${formatActorName(actors, actor)} ${actor.id}`.toLowerCase().includes(text);
  const stateOf = ({ kind, id, machines: [main] }: TracedActor): string =>
    kind === 'node' && findDowntimeAt(trace, id, lineIndex) !== undefined
      ? 'unreachable'
      : (main?.[1].findLast((event) => event.lineIndex <= lineIndex && event.to !== null)?.to ?? 'no data');
  const renderRow = (one: TraceSubject) => {
    const [key, label, state] =
      typeof one === 'string' ? [one, one, ''] : [one.id, formatActorName(actors, one), stateOf(one)];
    return (
      <button key={key} type="button" title={label} aria-current={one === subject} onClick={() => onSelect(one)}>
        <bdi>{label}</bdi>{' '}
        <span class="actor-state" data-state-name={state}>
          {state}
        </span>
      </button>
    );
  };
  return (
    <nav class="card actor-list" aria-label="Actors">
      <input
        class="input"
        type="search"
        aria-label="Search actors"
        placeholder="Name, URL or ID"
        maxLength={SEARCH_CHARS_MAX}
        value={typed}
        onInput={(event) => setTyped(event.currentTarget.value)}
      />
      <div class="actor-groups">
        <div>
          {hasReplay ? renderRow('Replay') : null}
          {renderRow('Messages')}
        </div>
        {GROUPS.map(([kind, title]) => {
          const found = [...actors.byKind[kind].values()].filter(matches);
          if (kind === 'node') found.sort((one, other) => one.id.localeCompare(other.id));
          return (
            <div key={kind}>
              <h2>{title}</h2>
              {found.slice(-ROWS_MAX).map(renderRow)}
              {found.length === 0 ? <p class="quiet small">None in this trace.</p> : null}
              {found.length > ROWS_MAX ? <p class="quiet small">Search to see more.</p> : null}
            </div>
          );
        })}
        {actors.problem === null ? null : <p class="quiet small">{actors.problem}</p>}
      </div>
    </nav>
  );
}
