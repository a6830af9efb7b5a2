import type { ComponentChildren } from 'preact';
import { useId } from 'preact/hooks';

export interface FormFieldProps {
  readonly label: string;
  readonly hint?: ComponentChildren;
  readonly problem?: string | undefined;
  /** Renders the control, given the attributes that link it to its label, hint and error message. */
  readonly children: (control: FormControlProps) => ComponentChildren;
}

export interface FormControlProps {
  readonly id: string;
  readonly class: string;
  readonly 'aria-describedby': string | undefined;
  readonly 'aria-invalid': boolean;
}

export function FormField({ label, hint, problem, children }: FormFieldProps) {
  const id = useId();
  const descriptionId = `${id}-said`;
  const hasDescription = hint !== undefined || problem !== undefined;
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {children({
        id,
        class: 'input',
        'aria-describedby': hasDescription ? descriptionId : undefined,
        'aria-invalid': problem !== undefined,
      })}
      {hasDescription ? (
        <div id={descriptionId}>
          {problem === undefined ? null : <div class="field-problem">{problem}</div>}
          {hint === undefined ? null : <div class="field-hint">{hint}</div>}
        </div>
      ) : null}
    </div>
  );
}
