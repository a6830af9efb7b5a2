import { useEffect, useRef, useState } from 'preact/hooks';
import { isMailUrl } from '../../../tasks/callbacks/mail-url.ts';
import { ALERT_AFTER_RUNS_MAX } from '../../../tasks/limits.ts';
import { NOTIFICATION_FORMATS } from '../../../tasks/notifications/format-names.ts';
import type { ApiClient } from '../../api/client.ts';
import { Alert, ProblemAlert } from '../../components/alert.tsx';
import { Button } from '../../components/button.tsx';
import { InputField, SelectField, TextAreaField } from '../../components/field.tsx';
import { scopePath } from '../../components/namespace.tsx';
import { describeAttempt } from '../../runs/run-labels.ts';
import { ALERTS_SECTION, useDefaultRecipientLabel } from '../alert-recipient.tsx';
import { toOnFailure } from './alert-form.ts';
import { type AlertTest, type AlertTestResult, sendTestAlert } from './send-test-alert.ts';
import { bindField, type FieldsProps } from './task-form.ts';

interface AlertFieldsProps extends FieldsProps {
  readonly client: ApiClient;
  readonly namespace: string;
}

const FORMAT_OPTIONS = NOTIFICATION_FORMATS.map((format) =>
  format === 'chat' ? ([format, 'chat (Slack, Mattermost)'] as const) : format,
);

const OPTIONS = [
  ['alertRecovered', 'Also when the task recovers'],
  ['alertWaiting', 'Also when runs have waited an hour for their target'],
] as const;

/** The editor's Alerts section. It never tests the node's default, because the test's task would contain that URL. */
export function AlertFields({ client, namespace, ...fields }: AlertFieldsProps) {
  const { form, change, problems } = fields;
  const defaultLabel = useDefaultRecipientLabel();
  const { url = null, headers = {} } = toOnFailure(form) ?? {};
  const path = scopePath(namespace, 'v1/notifications/test');
  const test = url === null ? null : { path, url, headers, format: form.alertFormat, signature: form.signature.trim() };
  const section = useRef<HTMLFieldSetElement>(null);
  useEffect(() => {
    if (!location.hash.endsWith(ALERTS_SECTION)) return;
    section.current?.querySelector('input')?.focus();
    section.current?.scrollIntoView({ block: 'center' });
  }, []);
  return (
    <fieldset ref={section} class="card form-part">
      <legend>Alerts</legend>
      <InputField
        label="Send alerts to"
        problem={problems['/on_failure/url'] ?? problems['/on_failure']}
        hint={`A webhook URL, email addresses separated by commas, or “none”. If it is empty, failures are reported to ${defaultLabel}.`}
        class="input mono"
        autocomplete="off"
        spellcheck={false}
        placeholder="e.g. ops@example.com"
        value={form.alertTo}
        onValue={(value) => change({ alertTo: value })}
      />
      {url === null ? null : <AlertOptions isMail={isMailUrl(url)} {...fields} />}
      <InputField
        {...bindField(fields, 'alert_after')}
        hint={`Optional, from 1 to ${ALERT_AFTER_RUNS_MAX}. A recurring task alerts when this many scheduled runs in a row have failed. The default is 1.`}
        inputMode="numeric"
        autocomplete="off"
        placeholder="e.g. 3"
      />
      {/* The key discards the outcome when the tested values change. */}
      <TestButton key={JSON.stringify(test)} client={client} test={test} />
    </fieldset>
  );
}

/** Mail uses neither a format nor headers. Headers that are set stay visible, so that they can be cleared. */
const AlertOptions = ({ isMail, ...fields }: FieldsProps & { readonly isMail: boolean }) => (
  <>
    {isMail ? null : <SelectField {...bindField(fields, 'alertFormat')} options={FORMAT_OPTIONS} />}
    {isMail && fields.form.alertHeaders === '' ? null : (
      <TextAreaField
        {...bindField(fields, 'alertHeaders')}
        hint={isMail ? 'Email does not use these headers.' : 'Optional. One header on each line.'}
        rows={2}
        spellcheck={false}
      />
    )}
    {OPTIONS.map(([name, label]) => (
      <label key={name}>
        <input
          type="checkbox"
          checked={fields.form[name] === 'on'}
          onChange={(event) => fields.change({ [name]: event.currentTarget.checked ? 'on' : 'off' })}
        />{' '}
        {label}
      </label>
    ))}
  </>
);

function TestButton({ client, test }: { readonly client: ApiClient; readonly test: AlertTest | null }) {
  const [result, setResult] = useState<AlertTestResult | 'sending' | null>(null);
  const send = async (): Promise<void> => {
    if (test === null) return;
    setResult('sending');
    setResult(await sendTestAlert(client, test));
  };
  return (
    <>
      <div class="buttons">
        <Button disabled={test === null || result === 'sending'} onClick={() => void send()}>
          {result === 'sending' ? 'Sending the test …' : 'Send a test'}
        </Button>
      </div>
      {result === null || result === 'sending' ? null : <TestResult result={result} />}
    </>
  );
}

function TestResult({ result }: { readonly result: AlertTestResult }) {
  if (!result.ok) {
    // The node validates the recipient as the callback of the test's task, which is not this form's callback.
    const reason = Object.values(result.problem.fields)[0];
    const wording = reason === undefined ? {} : { title: 'The test was not sent', detail: reason };
    return <ProblemAlert problem={{ ...result.problem, ...wording }} />;
  }
  const attempt = result.value;
  if (attempt === null)
    return (
      <Alert kind="warn" title="The test has no result">
        No attempt ended in time. The recipient may be down, or scheduling may be paused.
      </Alert>
    );
  const isDelivered = attempt.result === 'succeeded';
  return (
    <Alert kind={isDelivered ? 'good' : 'bad'} title={`The test was ${isDelivered ? 'delivered' : 'not delivered'}`}>
      <p>The attempt {describeAttempt(attempt)}.</p>
      {attempt.excerpt ? <bdi class="mono small">{attempt.excerpt}</bdi> : null}
    </Alert>
  );
}
