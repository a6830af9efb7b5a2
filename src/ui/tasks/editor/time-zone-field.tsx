import { useId } from 'preact/hooks';
import type { ApiClient } from '../../api/client.ts';
import type { Preview } from '../../api/responses.ts';
import { useFetch } from '../../api/use-fetch.ts';
import { Button } from '../../components/button.tsx';
import { InputField } from '../../components/field.tsx';

const ZONES: readonly string[] = Intl.supportedValuesOf('timeZone');
const BROWSER_ZONE: string = new Intl.DateTimeFormat().resolvedOptions().timeZone;

/** Uses a preview, because scoped tokens may request it too. */
function useDefaultZone(client: ApiClient): string | undefined {
  const { value } = useFetch<Preview>(client, 'v1/schedule/preview', { format: '@daily', count: 1 }, 0);
  return value?.timezone;
}

interface TimeZoneFieldProps {
  readonly client: ApiClient;
  readonly value: string;
  readonly problem: string | undefined;
  readonly onValue: (zone: string) => void;
}

export function TimeZoneField({ client, value, problem, onValue }: TimeZoneFieldProps) {
  const listId = useId();
  const defaultZone = useDefaultZone(client);
  return (
    <>
      <InputField
        label="Time zone"
        problem={problem}
        hint="Applies unless the schedule names a zone. For a timestamp without an offset, you must choose one."
        autocomplete="off"
        list={listId}
        placeholder={defaultZone === undefined ? 'the node’s default' : `${defaultZone} (the node’s default)`}
        value={value}
        onValue={(typed) => onValue(typed.trim())}
      />
      <datalist id={listId}>
        {ZONES.map((zone) => (
          <option key={zone} value={zone} />
        ))}
      </datalist>
      <div class="examples">
        <Button kind="chip" onClick={() => onValue(BROWSER_ZONE)}>
          this browser’s: {BROWSER_ZONE}
        </Button>
      </div>
    </>
  );
}
