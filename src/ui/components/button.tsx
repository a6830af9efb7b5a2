import type { ComponentChildren } from 'preact';

export interface ButtonProps {
  readonly children: ComponentChildren;
  readonly onClick?: () => void;
  /** `main` marks the primary action; `danger` marks an action that cannot be undone. */
  readonly kind?: 'main' | 'danger' | 'plain' | 'chip';
  readonly disabled?: boolean;
  readonly submits?: boolean;
  /** The accessible name, for a button whose text is not descriptive enough. */
  readonly label?: string | undefined;
  readonly pressed?: boolean;
}

export function Button({ children, onClick, kind, disabled = false, submits = false, label, pressed }: ButtonProps) {
  return (
    <button
      type={submits ? 'submit' : 'button'}
      class={`button${kind === undefined ? '' : ` button-${kind}`}`}
      disabled={disabled}
      aria-label={label}
      aria-pressed={pressed}
      onClick={onClick}
    >
      {children}
    </button>
  );
}
