interface FailedRunsCheckboxProps {
  readonly checked: boolean;
  readonly disabled?: boolean;
  readonly onChange: (checked: boolean) => void;
}

/** The option `failed` of a backfill. */
export const FailedRunsCheckbox = ({ checked, disabled = false, onChange }: FailedRunsCheckboxProps) => (
  <label class="check">
    <input
      type="checkbox"
      checked={checked}
      disabled={disabled}
      onChange={(event) => onChange(event.currentTarget.checked)}
    />
    Also send failed runs, in place of their dead letters. Their target may have done the work.
  </label>
);
