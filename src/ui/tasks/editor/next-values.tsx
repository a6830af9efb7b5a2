import { useEffect, useState } from 'preact/hooks';
import type { ApiClient } from '../../api/client.ts';
import type { Preview } from '../../api/responses.ts';
import { useDebounced } from '../../components/debounced-filter.ts';
import { scopePath } from '../../components/namespace.tsx';
import { formatDateTimeWithZone } from '../../components/relative-time.ts';
import { parsePreviewNote } from '../preview-notes.ts';
import { buildCreateRequest, type TaskForm } from './task-form.ts';

const DEBOUNCE_MS = 200;

/** Shows the values that the typed variables have in the next run. Renders nothing while the node rejects the form. */
export function NextValues({ client, form }: { readonly client: ApiClient; readonly form: TaskForm }) {
  const typed = { path: scopePath(form.namespace, 'v1/schedule/preview'), body: buildCreateRequest(form).text };
  const { path, body } = useDebounced(typed, DEBOUNCE_MS);
  const [next, setNext] = useState<Preview['next'][number] | undefined>(undefined);
  useEffect(() => {
    let isCurrent = true;
    void client.send<Preview>('POST', `${path}?count=1`, { body }).then((result) => {
      if (isCurrent) setNext(result.ok ? result.value.next[0] : undefined);
    });
    return () => {
      isCurrent = false;
    };
  }, [client, path, body]);
  const { values } = parsePreviewNote(next?.note);
  if (next === undefined || values.length === 0) return null;
  return (
    <section class="preview" aria-label="Next values">
      <p>For a run at {formatDateTimeWithZone(Date.parse(next.at))}</p>
      {values.map((value) => (
        <div key={value} class="mono small">
          {value}
        </div>
      ))}
    </section>
  );
}
