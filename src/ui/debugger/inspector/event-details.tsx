import { escapeBidiOverrides } from '../../components/names.ts';
import { Panel } from '../../components/panel.tsx';
import { formatDateTime } from '../../components/relative-time.ts';
import type { ContextEntry } from './actor-view.ts';
import type { EventListProps } from './event-list.tsx';
import { diffContext, type FieldDiff, toUnchanged } from './time-travel.ts';

/** The payload of the selected event and its changes to the context. Without a selection, the latest context. */
export function EventDetails({ view, index }: Pick<EventListProps, 'view' | 'index'>) {
  const event = index === null ? undefined : view.events[index];
  const context = index === null ? view.context.map(toUnchanged) : diffContext(view.events, index);
  const detail = escapeBidiOverrides(event?.detail ?? '');
  return (
    <Panel title="Details" note={event?.href === undefined ? detail : <a href={event.href}>{detail || 'Open'}</a>}>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be keyboard accessible */}
      <section class="actor-fields" tabIndex={0} aria-label="Fields">
        {event === undefined ? null : <Fields title="Payload" fields={event.payload?.map(toUnchanged) ?? null} />}
        <Fields title="Context" fields={context} />
      </section>
    </Panel>
  );
}

function Fields({ title, fields }: { readonly title: string; readonly fields: readonly FieldDiff[] | null }) {
  return (
    <section aria-label={title}>
      <h3>{title}</h3>
      {fields === null || fields.length === 0 ? (
        <p class="quiet">{fields === null ? 'Not recorded.' : 'Empty.'}</p>
      ) : (
        <dl>
          {fields.map((field, index) => (
            <Field key={index} field={field} />
          ))}
        </dl>
      )}
    </section>
  );
}

function Field({ field }: { readonly field: FieldDiff }) {
  const [name, value, href] = field.entry;
  const Tag = field.kind === 'unchanged' ? 'span' : 'ins';
  const text = formatValue(name, value);
  return (
    <div>
      <dt>{name}</dt>
      <dd>
        {field.kind === 'changed' ? (
          <>
            <del>{formatValue(name, field.previous)}</del> →{' '}
          </>
        ) : null}
        <Tag>{href === undefined ? text : <a href={href}>{text}</a>}</Tag>
      </dd>
    </div>
  );
}

const INSTANT_PATTERN = /^\d{4}-\d\d-\d\dT[\d:.]+Z$/;

function formatValue(name: string, value: ContextEntry[1]): string {
  const text = String(value);
  const isInstant = /(?:_at|since|[aA]tMs)$/.test(name) && INSTANT_PATTERN.test(text);
  return isInstant ? formatDateTime(Date.parse(text)) : escapeBidiOverrides(text);
}
