import { Alert } from '../components/alert.tsx';
import { escapeBidiOverrides } from '../components/names.ts';

interface WriteWarningsProps {
  readonly warnings: readonly string[];
  readonly onDismiss: () => void;
}

/** Shows the warnings in the response to a write that has succeeded. */
export const WriteWarnings = ({ warnings, onDismiss }: WriteWarningsProps) =>
  warnings.length === 0 ? null : (
    <Alert
      kind="warn"
      title={warnings.length === 1 ? 'Done, with a warning' : 'Done, with warnings'}
      onDismiss={onDismiss}
    >
      {warnings.map((warning) => (
        <div key={warning}>{escapeBidiOverrides(`${warning.charAt(0).toUpperCase()}${warning.slice(1)}.`)}</div>
      ))}
    </Alert>
  );
