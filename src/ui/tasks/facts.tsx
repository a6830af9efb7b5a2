import type { ComponentChildren } from 'preact';
import { isRecord } from '../../lib/base/is-record.ts';
import { parseJsonOrKeep } from '../../tasks/fields/field-codecs.ts';
import { formatRecipient } from './editor/alert-form.ts';

/** The rows of the description lists on the pages of a task and a run. */

interface FactProps {
  readonly label: string;
  readonly isCode?: boolean;
  readonly children: ComponentChildren;
}

export const Fact = ({ label, isCode = false, children }: FactProps) => (
  <>
    <dt>{label}</dt>
    <dd class={isCode ? 'mono small' : undefined}>{children}</dd>
  </>
);

export const HeadersFact = ({ headers }: { readonly headers: Readonly<Record<string, string>> }) =>
  Object.keys(headers).length === 0 ? null : (
    <Fact label="Headers" isCode>
      {Object.entries(headers).map(([name, value]) => (
        <div key={name}>
          {name}: {value}
        </div>
      ))}
    </Fact>
  );

/** Shows a mail task's message. Its stored body is `{subject, text}`. */
export function MailFacts({ url, bodyText }: { readonly url: string; readonly bodyText: string | null }) {
  const mail = parseJsonOrKeep(bodyText ?? '');
  return (
    <>
      <Fact label="To">{formatRecipient(url)}</Fact>
      {isRecord(mail) ? (
        <>
          <Fact label="Subject">{String(mail.subject)}</Fact>
          <dt>Text</dt>
          <dd class="mail-text small">{String(mail.text)}</dd>
        </>
      ) : null}
    </>
  );
}
