interface TimeRangePickerProps<Range extends string> {
  readonly ranges: readonly Range[];
  readonly selected: Range;
  readonly onSelect: (range: Range) => void;
}

/** A segmented control that selects the time range of the charts next to it. */
export function TimeRangePicker<Range extends string>({ ranges, selected, onSelect }: TimeRangePickerProps<Range>) {
  return (
    <fieldset class="range-picker" aria-label="Time range">
      {ranges.map((range) => (
        <button key={range} type="button" aria-pressed={range === selected} onClick={() => onSelect(range)}>
          {range}
        </button>
      ))}
    </fieldset>
  );
}
