import { type ComponentChildren, render } from 'preact';
import { useId, useLayoutEffect, useRef } from 'preact/hooks';
import { recoverFocus } from './focus.ts';

export interface DialogProps {
  readonly title: string;
  readonly onClose: () => void;
  /** Set while the dialog must stay open. Escape and navigation then call this instead. */
  readonly onStop?: (() => void) | undefined;
  readonly children: ComponentChildren;
}

/**
 * A modal built on the native dialog element, which traps the focus, closes on Escape, and restores the focus
 * afterwards.
 */
export function Dialog({ title, onClose, onStop, children }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null);
  const id = useId();
  // Opens before the next paint, because the user may press Escape right away.
  useLayoutEffect(() => {
    const dialog = element.current;
    dialog?.showModal();
    return () => {
      dialog?.close();
      recoverFocus();
    };
  }, []);
  const onCancel = (event: Event): void => {
    if (onStop !== undefined) event.preventDefault();
    onStop?.();
  };
  return (
    <dialog ref={element} class="dialog" aria-labelledby={id} onCancel={onCancel} onClose={onClose}>
      <div class="dialog-body">
        <h2 id={id}>{title}</h2>
        {children}
      </div>
    </dialog>
  );
}

/** Opens a dialog that outlives its opener, such as a row that the dialog's action removes. Navigation cancels it. */
export function openDialog(build: (close: () => void) => ComponentChildren): void {
  const host = document.body.appendChild(document.createElement('div'));
  const close = (): void => {
    removeEventListener('hashchange', cancel);
    render(null, host);
    host.remove();
  };
  const cancel = (): void => {
    if (host.querySelector('dialog')?.dispatchEvent(new Event('cancel', { cancelable: true }))) close();
  };
  addEventListener('hashchange', cancel);
  render(build(close), host);
}
