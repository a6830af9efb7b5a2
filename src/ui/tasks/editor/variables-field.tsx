import { TASK_FIELDS } from '../../../tasks/fields/task-fields.ts';
import { Alert } from '../../components/alert.tsx';
import { Button } from '../../components/button.tsx';
import { SelectField } from '../../components/field.tsx';
import { formatSentence } from '../write-warnings.tsx';
import { isForWorker } from './editor-defaults.ts';
import { describeLiteralPlaceholder } from './form-problems.ts';
import { bindField, type FieldsProps } from './task-form.ts';

const toVariable = (name: string): string => `\${run.${name}}`;

const NAMES: readonly (readonly [meaning: string, names: readonly string[]])[] = [
  ['In the task’s time zone', ['date', 'year', 'month', 'day', 'hour', 'minute']],
  ['In UTC', ['time', 'unix', 'unix_ms']],
  ['The webhook-id', ['id']],
];

const Variable = ({ name }: { readonly name: string }) => <code>{toVariable(name)}</code>;

const Example = () => (
  <>
    Lets the request contain the time of its run, such as <Variable name="date-1d" /> for the day before.
  </>
);

const Reference = () => (
  <>
    {NAMES.map(([meaning, names]) => (
      <div key={meaning}>
        {meaning}: <code>{names.map(toVariable).join(' ')}</code>
      </div>
    ))}
    A time takes one offset in m, h, d or mo, as in <Variable name="date-1d" />. The due time before has the same names,
    as in <Variable name="previous.date" />.
  </>
);

/** Selects where the variables of the callback are replaced, and names them. */
export function VariablesField(fields: FieldsProps) {
  const { form, change, problems } = fields;
  const isOff = form.variables === 'off';
  const literal = form.confirmedVariables === form.variables ? undefined : describeLiteralPlaceholder(form);
  const problem = problems['/variables'];
  // A worker takes no variables. The field stays visible if it is set, so that it can be cleared.
  if (isForWorker(form) && isOff && problem === undefined) return null;
  return (
    <>
      <SelectField
        {...bindField(fields, 'variables')}
        hint={isOff ? <Example /> : <Reference />}
        options={Object.entries(TASK_FIELDS.variables.choiceLabels)}
      />
      {literal === undefined || problem !== undefined ? null : <Alert kind="warn" title={formatSentence(literal)} />}
      {(problem ?? literal)?.includes('would be sent literally') ? (
        <div class="buttons">
          <Button onClick={() => change({ confirmedVariables: form.variables })}>Send the text as it is</Button>
        </div>
      ) : null}
    </>
  );
}
