import { isRecord } from '../../lib/base/is-record.ts';
import { parseJsonOrKeep } from '../../tasks/fields/field-codecs.ts';
import { formatRecipient } from './editor/alert-form.ts';

/** Shows a mail task's message as rows of a description list. Its stored body is `{subject, text}`. */
export function MailFacts({ url, bodyText }: { readonly url: string; readonly bodyText: string | null }) {
  const mail = parseJsonOrKeep(bodyText ?? '');
  return (
    <>
      <dt>To</dt>
      <dd>{formatRecipient(url)}</dd>
      {isRecord(mail) ? (
        <>
          <dt>Subject</dt>
          <dd>{String(mail.subject)}</dd>
          <dt>Text</dt>
          <dd class="mail-text small">{String(mail.text)}</dd>
        </>
      ) : null}
    </>
  );
}
