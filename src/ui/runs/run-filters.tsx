import { X } from 'lucide-preact';
import { useId, useState } from 'preact/hooks';
import type { ApiClient } from '../api/client.ts';
import type { ListedTask, PaginatedResponse, Task } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { useDebouncedFilter } from '../components/debounced-filter.ts';
import { FormField } from '../components/field.tsx';
import { formatTaskLabel } from '../components/names.ts';
import { useSelectedNamespace } from '../components/namespace.tsx';
import { parseDateTimeInput, toDateTimeInput } from '../components/relative-time.ts';
import { formatDisplayZoneName } from '../components/time-zone.ts';
import { type RunListFilter, runsUrl, TASK_ID_PATTERN } from '../route.ts';
import { IN_PROGRESS_STATES, isValidTargetFilter, QUEUED_STATE } from './run-query.ts';

type Options = readonly (readonly [value: string, label: string])[];

const STATES: Options = [
  ['', 'All states'],
  [QUEUED_STATE, 'Queued'],
  [IN_PROGRESS_STATES, 'In progress'],
  ['succeeded', 'Succeeded'],
  ['failed', 'Failed'],
  ['unknown', 'Outcome unknown'],
  ['skipped', 'Skipped'],
  ['cancelled', 'Cancelled'],
];

const CUSTOM_RANGE = 'custom';
/** The API resolves these durations on each request, so the range moves with the clock. */
const RANGES: Options = [
  ['', 'Any time'],
  ['15m', 'Last 15 minutes'],
  ['1h', 'Last hour'],
  ['24h', 'Last 24 hours'],
  ['7d', 'Last 7 days'],
  [CUSTOM_RANGE, 'Custom range'],
];

interface RunFiltersProps {
  readonly client: ApiClient;
  readonly filter: RunListFilter;
  /** The targets that the target field suggests. */
  readonly targets: readonly string[];
}

export function RunFilters({ client, filter, targets }: RunFiltersProps) {
  const [typed, setTyped] = useDebouncedFilter(filter, runsUrl);
  const [wantsCustomRange, setWantsCustomRange] = useState(false);
  const targetListId = useId();
  const change = (changes: Partial<RunListFilter>): void => setTyped({ ...typed, ...changes });
  const isCustomRange = wantsCustomRange || typed.to !== '' || !Number.isNaN(parseInstant(typed.from));
  return (
    <search class="run-filters" aria-label="Filter runs">
      <Select label="State" options={STATES} value={typed.state} onSelect={(state) => change({ state })} />
      <TaskFilter client={client} taskId={typed.task} onSelect={(task) => change({ task })} />
      <FormField label="Tag">
        {(control) => (
          <input {...control} value={typed.tag} onInput={(event) => change({ tag: event.currentTarget.value })} />
        )}
      </FormField>
      <FormField label="Target" problem={isValidTargetFilter(filter.target) ? undefined : 'must be a URL'}>
        {(control) => (
          <input
            {...control}
            list={targetListId}
            placeholder="https://example.com"
            value={typed.target}
            onInput={(event) => change({ target: event.currentTarget.value.trim() })}
          />
        )}
      </FormField>
      <datalist id={targetListId}>
        {targets.map((target) => (
          <option key={target} value={target} />
        ))}
      </datalist>
      <Select
        label="Due time"
        options={RANGES}
        value={isCustomRange ? CUSTOM_RANGE : typed.from}
        onSelect={(range) => {
          setWantsCustomRange(range === CUSTOM_RANGE);
          change({ from: range === CUSTOM_RANGE ? '' : range, to: '' });
        }}
      />
      {isCustomRange ? (
        <>
          <TimeField label="From" value={typed.from} onChange={(from) => change({ from })} />
          <TimeField label="Until" value={typed.to} onChange={(to) => change({ to })} />
        </>
      ) : null}
      <label class="run-filters-check">
        <input
          type="checkbox"
          checked={typed.notifications === 'true'}
          onChange={(event) => change({ notifications: event.currentTarget.checked ? 'true' : '' })}
        />
        Show notifications
      </label>
    </search>
  );
}

interface SelectProps {
  readonly label: string;
  readonly options: Options;
  readonly value: string;
  readonly onSelect: (value: string) => void;
}

/** A link may contain a value that has no option, which is then added. */
function Select({ label, options, value, onSelect }: SelectProps) {
  const all: Options = options.some(([one]) => one === value) ? options : [...options, [value, value]];
  return (
    <FormField label={label}>
      {(control) => (
        <select {...control} value={value} onChange={(event) => onSelect(event.currentTarget.value)}>
          {all.map(([one, text]) => (
            <option key={one} value={one}>
              {text}
            </option>
          ))}
        </select>
      )}
    </FormField>
  );
}

/** Returns `NaN` for a duration, which `Date.parse` might accept as a date. */
const parseInstant = (text: string): number => (/^\d{4}-/.test(text) ? Date.parse(text) : Number.NaN);

interface TimeFieldProps {
  readonly label: string;
  readonly value: string;
  readonly onChange: (value: string) => void;
}

function TimeField({ label, value, onChange }: TimeFieldProps) {
  const atMs = parseInstant(value);
  const isSet = !Number.isNaN(atMs);
  return (
    <FormField label={`${label} (${formatDisplayZoneName(isSet ? atMs : Date.now())})`}>
      {(control) => (
        <input
          {...control}
          type="datetime-local"
          value={isSet ? toDateTimeInput(atMs) : ''}
          onChange={(event) => {
            const typedMs = parseDateTimeInput(event.currentTarget.value);
            onChange(Number.isNaN(typedMs) ? '' : new Date(typedMs).toISOString());
          }}
        />
      )}
    </FormField>
  );
}

interface TaskFilterProps {
  readonly client: ApiClient;
  readonly taskId: string;
  readonly onSelect: (taskId: string) => void;
}

const SUGGESTIONS_MAX = 10;
const formatSuggestion = (task: ListedTask): string => `${formatTaskLabel(task)} (${task.id})`;

/** Suggests tasks by name, and shows the selected task with a button that removes it. */
function TaskFilter({ client, taskId, onSelect }: TaskFilterProps) {
  const [text, setText] = useState('');
  const listId = useId();
  const query = { name: text, namespace: useSelectedNamespace(), notifications: 'false', limit: SUGGESTIONS_MAX };
  const found = useFetch<PaginatedResponse<ListedTask>>(client, text === '' ? null : 'v1/tasks', query, 0);
  const selected = useFetch<Task>(client, TASK_ID_PATTERN.test(taskId) ? `v1/tasks/${taskId}` : null, {}, 0);
  const suggestions = found.value?.items ?? [];
  const select = (id: string): void => {
    setText('');
    onSelect(id);
  };
  if (taskId !== '') {
    const label = selected.current && selected.value !== null ? formatTaskLabel(selected.value) : taskId;
    return (
      <div class="field">
        <span class="field-label">Task</span>
        <button type="button" class="button" aria-label={`Remove the filter by ${label}`} onClick={() => select('')}>
          <bdi>{label}</bdi>
          <X size={14} aria-hidden="true" />
        </button>
      </div>
    );
  }
  const hasNoMatch = text !== '' && found.current && suggestions.length === 0 && !TASK_ID_PATTERN.test(text);
  return (
    <FormField label="Task" problem={hasNoMatch ? 'no task has this name' : undefined}>
      {(control) => (
        <>
          <input
            {...control}
            list={listId}
            placeholder="Name or id"
            value={text}
            onInput={({ currentTarget: { value } }) => {
              const picked = suggestions.find((task) => formatSuggestion(task) === value);
              if (picked === undefined) setText(value);
              else select(picked.id);
            }}
            onKeyDown={({ key }) => {
              const id = (found.current ? suggestions[0]?.id : undefined) ?? text;
              if (key === 'Enter' && TASK_ID_PATTERN.test(id)) select(id);
            }}
          />
          <datalist id={listId}>
            {suggestions.map((task) => (
              <option key={task.id} value={formatSuggestion(task)} />
            ))}
          </datalist>
        </>
      )}
    </FormField>
  );
}
