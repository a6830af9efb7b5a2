import { type ComponentChildren, render } from 'preact';
import { useId, useLayoutEffect, useRef } from 'preact/hooks';
import { recoverFocus } from './focus.ts';

export interface DialogProps {
  readonly title: string;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/**
 * A modal built on the native dialog element, which traps the focus, closes on Escape, and restores the focus
 * afterwards.
 */
export function Dialog({ title, onClose, children }: DialogProps) {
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
  return (
    <dialog ref={element} class="dialog" aria-labelledby={id} onClose={onClose}>
      <div class="dialog-body">
        <h2 id={id}>{title}</h2>
        {children}
      </div>
    </dialog>
  );
}

/** Opens a dialog that outlives its opener, such as a row that the dialog's action removes. Navigation closes it. */
export function openDialog(build: (close: () => void) => ComponentChildren): void {
  const host = document.body.appendChild(document.createElement('div'));
  const close = (): void => {
    removeEventListener('hashchange', close);
    render(null, host);
    host.remove();
  };
  addEventListener('hashchange', close);
  render(build(close), host);
}
