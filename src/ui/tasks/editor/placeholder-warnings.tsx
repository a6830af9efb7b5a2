import { listPlaceholderWarnings, type TaskRequests } from '../../../tasks/callbacks/literal-placeholders.ts';
import { Alert } from '../../components/alert.tsx';

/** Shows, while the user types, the warnings that the API would return after saving. */
export function PlaceholderWarnings(task: TaskRequests) {
  const warnings = listPlaceholderWarnings(task);
  return warnings.length === 0 ? null : (
    <Alert kind="warn" title="A placeholder will not be replaced">
      {warnings.map((warning) => (
        <div key={warning}>{`${warning.charAt(0).toUpperCase()}${warning.slice(1)}.`}</div>
      ))}
    </Alert>
  );
}
