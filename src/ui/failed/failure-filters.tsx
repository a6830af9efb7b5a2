import { useLayoutEffect, useState } from 'preact/hooks';
import { Button } from '../components/button.tsx';
import { useDebouncedFilter } from '../components/debounced-filter.ts';
import { FormField } from '../components/field.tsx';
import { parseDateTimeInput, toDateTimeInput } from '../components/relative-time.ts';
import { formatDisplayZoneName, getDisplayZone } from '../components/time-zone.ts';
import { type FailureFilter, failuresUrl } from '../route.ts';
import { TIME_RANGE_PRESETS } from './time-ranges.ts';

/** The filter controls of the failures page. The filter is stored in the URL. */
export function FailureFilters({ filter }: { readonly filter: FailureFilter }) {
  const [typed, setTyped] = useDebouncedFilter(filter, failuresUrl);
  const { from, to, since, target } = filter;
  const isCustomRange = from !== '' || to !== '';
  const [isRangeShown, showRange] = useState(isCustomRange);
  const isReversed = typed.from !== '' && typed.to !== '' && typed.from >= typed.to;
  return (
    <>
      <nav class="views" aria-label="Time range">
        {TIME_RANGE_PRESETS.map(([range, label]) => (
          <a
            key={range}
            class="button button-chip"
            href={failuresUrl({ ...filter, since: range, from: '', to: '' })}
            aria-current={!isCustomRange && since === range ? 'page' : undefined}
          >
            {label}
          </a>
        ))}
        <button
          type="button"
          class="button button-chip"
          aria-expanded={isRangeShown}
          onClick={() => showRange(!isRangeShown)}
        >
          Custom range
        </button>
      </nav>
      <search class={isRangeShown ? 'filters filters-range' : 'filters'}>
        {(
          [
            ['name', 'Task', 'name contains …'],
            ['tag', 'Tag', 'is …'],
          ] as const
        ).map(([part, label, hint]) => (
          <FormField key={part} label={label}>
            {(control) => (
              <input
                {...control}
                type="search"
                placeholder={hint}
                value={typed[part]}
                onInput={(event) => setTyped({ ...typed, [part]: event.currentTarget.value })}
              />
            )}
          </FormField>
        ))}
        {isRangeShown ? (
          <>
            <DateTimeField label="From" at={typed.from} onPick={(at) => setTyped({ ...typed, since: '', from: at })} />
            <DateTimeField
              label="Until"
              at={typed.to}
              problem={isReversed ? 'must be later than the start time' : undefined}
              onPick={(at) => setTyped({ ...typed, to: at })}
            />
          </>
        ) : null}
      </search>
      {target === '' ? null : (
        <div class="buttons">
          <span>
            Only runs that call <span class="mono small">{target}</span>
          </span>
          <Button onClick={() => location.replace(failuresUrl({ ...filter, target: '' }))}>Show all targets</Button>
        </div>
      )}
    </>
  );
}

interface DateTimeFieldProps {
  readonly label: string;
  /** An ISO 8601 timestamp as the API writes it, or an empty string. */
  readonly at: string;
  readonly problem?: string | undefined;
  readonly onPick: (at: string) => void;
}

/** An optional date and time input in the display time zone, which its label names. */
function DateTimeField({ label, at, problem, onPick }: DateTimeFieldProps) {
  const zone = getDisplayZone();
  // The input text is left alone while the user types. It is replaced only if it denotes a different time than `at`.
  const [typed, setTyped] = useState(() => toInputText(at));
  useLayoutEffect(() => {
    if (parseInputText(typed) !== at) setTyped(toInputText(at));
  }, [at, zone]);
  const type = (next: string): void => {
    setTyped(next);
    const picked = parseInputText(next);
    if (picked !== null) onPick(picked);
  };
  const atMs = Date.parse(at);
  return (
    <FormField label={`${label} (${formatDisplayZoneName(Number.isNaN(atMs) ? Date.now() : atMs)})`} problem={problem}>
      {(control) => (
        <input {...control} type="datetime-local" value={typed} onInput={(event) => type(event.currentTarget.value)} />
      )}
    </FormField>
  );
}

function toInputText(at: string): string {
  const atMs = Date.parse(at);
  return Number.isNaN(atMs) ? '' : toDateTimeInput(atMs);
}

/**
 * Parses the input text to an ISO timestamp. Returns null while the year is incomplete: typing 2027 starts with the
 * year 2.
 */
function parseInputText(typed: string): string | null {
  const atMs = parseDateTimeInput(typed);
  if (Number.isNaN(atMs)) return '';
  return atMs < 0 ? null : new Date(atMs).toISOString();
}
