import { Alert } from '../components/alert.tsx';
import { escapeBidiOverrides } from '../components/names.ts';

interface WriteWarningsProps {
  readonly warnings: readonly string[];
  readonly onDismiss: () => void;
}

/** Most messages of the API start in lower case, and have no full stop. */
export const formatSentence = (message: string): string =>
  escapeBidiOverrides(`${message.charAt(0).toUpperCase()}${message.slice(1)}${message.endsWith('.') ? '' : '.'}`);

/** Shows the warnings in the response to a write that has succeeded. */
export const WriteWarnings = ({ warnings, onDismiss }: WriteWarningsProps) =>
  warnings.length === 0 ? null : (
    <Alert
      kind="warn"
      title={warnings.length === 1 ? 'Done, with a warning' : 'Done, with warnings'}
      onDismiss={onDismiss}
    >
      {warnings.map((warning) => (
        <div key={warning}>{formatSentence(warning)}</div>
      ))}
    </Alert>
  );

/** Shows why the node cannot offer the repair of a broken time, or what a repair has to omit. */
export const AdviceWarnings = ({ warnings = [] }: { readonly warnings: readonly string[] | undefined }) =>
  warnings.map((warning) => <Alert key={warning} kind="warn" title={formatSentence(warning)} />);
