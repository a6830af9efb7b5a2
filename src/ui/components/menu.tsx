import { Ellipsis } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useEffect, useId, useRef } from 'preact/hooks';

interface MenuProps {
  /** The accessible name of the button. */
  readonly label: string;
  readonly children: ComponentChildren;
}

/** A button that opens a popover menu. The browser closes it on Escape and on an outside click. */
export function Menu({ label, children }: MenuProps) {
  const id = useId();
  const button = useRef<HTMLButtonElement>(null);
  const list = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const { current } = list;
    const close = (): void => current?.hidePopover();
    current?.addEventListener('click', close);
    return () => current?.removeEventListener('click', close);
  }, []);
  const positionMenu = (): void => {
    const at = button.current?.getBoundingClientRect();
    const { current } = list;
    if (at === undefined || current === null) return;
    // Opens above the button if there is no space below it.
    const opensUpward = at.bottom + current.offsetHeight > innerHeight;
    current.style.top = `${opensUpward ? at.top - current.offsetHeight : at.bottom}px`;
    current.style.left = `${Math.max(0, at.right - current.offsetWidth)}px`;
  };
  return (
    <>
      <button ref={button} type="button" class="button button-plain menu-button" popovertarget={id} aria-label={label}>
        <Ellipsis size={16} aria-hidden="true" />
      </button>
      <div ref={list} id={id} popover="auto" class="menu" onToggle={positionMenu}>
        {children}
      </div>
    </>
  );
}
