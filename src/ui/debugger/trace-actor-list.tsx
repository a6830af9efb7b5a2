import { findDowntimeAt } from '../../trace/node-downtime.ts';
import type { TraceIndex } from '../../trace/trace-index.ts';
import { escapeBidiOverrides } from '../components/names.ts';
import type { TraceActors, TracedActor } from './trace-actors.ts';
import { useHashField } from './use-hash.ts';

const ROWS_MAX = 7;
const SEARCH_CHARS_MAX = 200;
const GROUPS = [
  ['node', 'Nodes'],
  ['task', 'Tasks'],
  ['run', 'Runs'],
  ['target', 'Targets'],
] as const;

const VIEW_LABELS = { replay: 'Replay', messages: 'Messages' } as const;

export function formatActorName(actors: TraceActors, { kind, id }: TracedActor): string {
  if (kind === 'node' || kind === 'target') return escapeBidiOverrides(id);
  const [taskId = '', run] = id.split('/');
  return escapeBidiOverrides(`${run === undefined ? '' : `#${run} `}${actors.nameOf(taskId)}`);
}

interface TraceActorListProps {
  readonly trace: TraceIndex;
  readonly actors: TraceActors;
  readonly lineIndex: number;
  readonly hasReplay: boolean;
  /** `replay`, `messages`, or an actor as `KIND:ID`. */
  readonly view: string;
  readonly onSelect: (view: string) => void;
}

/** The views of a trace, and its actors with their states at the selected line. */
export function TraceActorList({ trace, actors, lineIndex, hasReplay, view, onSelect }: TraceActorListProps) {
  const [typed, setTyped] = useHashField('search');
  const text = typed.trim().toLowerCase();
  const matches = (actor: TracedActor): boolean =>
    text === '' || `${formatActorName(actors, actor)} ${actor.id}`.toLowerCase().includes(text);
  const stateOf = ({ kind, id, machines: [main] }: TracedActor): string =>
    kind === 'node' && findDowntimeAt(trace, id, lineIndex) !== undefined
      ? 'unreachable'
      : (main?.[1].findLast((event) => event.lineIndex <= lineIndex && event.to !== null)?.to ?? 'no data');
  const renderRow = (one: keyof typeof VIEW_LABELS | TracedActor) => {
    const [key, label, state] =
      typeof one === 'string'
        ? [one, VIEW_LABELS[one], '']
        : [`${one.kind}:${one.id}`, formatActorName(actors, one), stateOf(one)];
    return (
      <button key={key} type="button" title={label} aria-current={key === view} onClick={() => onSelect(key)}>
        <bdi>{label}</bdi>{' '}
        <span class="actor-state quiet small" data-state-name={state}>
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
          {hasReplay ? renderRow('replay') : null}
          {renderRow('messages')}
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
