import { useEffect } from 'preact/hooks';
import { pluralize } from '../components/numbers.ts';
import type { Debugger } from './debugger.ts';

/** A navigation to another trace or page that awaits confirmation, because it would replace the open trace. */
export interface PendingNavigation {
  readonly confirmLabel: string;
  readonly proceed: () => void;
}

/**
 * Returns the warning to show before the trace is closed, or null if none is needed. A file can be reopened from disk,
 * but a live trace exists only in this page.
 */
export function describeUnsavedWork({
  source,
  name,
  unsavedLines,
}: Pick<Debugger, 'source' | 'name' | 'unsavedLines'>): { title: string; message: string } | null {
  if (unsavedLines > 0)
    return {
      title: 'The live trace is not saved',
      message: `${pluralize(unsavedLines, 'line only exists', 'lines only exist')} in this page, and would be lost without saving.`,
    };
  if (source !== 'file') return null;
  return { title: `Close ${name}?`, message: 'The file itself does not change. You can open it again.' };
}

type Click = Readonly<Record<'metaKey' | 'ctrlKey' | 'shiftKey' | 'altKey', boolean>> & { readonly button: number };
type Link = Readonly<Record<'href' | 'target' | 'download', string>>;

/** Whether a click on a link navigates away from `currentUrl`. Downloads and links that open in a new tab do not. */
export function replacesPage(click: Click, { href, target, download }: Link, currentUrl: string): boolean {
  const { button, metaKey, ctrlKey, shiftKey, altKey } = click;
  if (button !== 0 || metaKey || ctrlKey || shiftKey || altKey) return false;
  if (download !== '' || !(target === '' || target === '_self')) return false;
  return stripFragment(href) !== stripFragment(currentUrl);
}

const stripFragment = (url: string): string => url.split('#', 1)[0] ?? '';

/**
 * Asks for confirmation before an unsaved live trace is discarded. Link clicks open the page's own dialog; any other
 * navigation triggers the browser's beforeunload prompt.
 */
export function useLeaveWarning(debug: Debugger, confirmLeave: (navigation: PendingNavigation) => void): void {
  useEffect(() => {
    let isConfirmed = false;
    const onClick = (event: MouseEvent): void => {
      const link = event.target instanceof Element ? event.target.closest<HTMLAnchorElement>('a[href]') : null;
      if (link === null || debug.unsavedLines === 0 || !replacesPage(event, link, location.href)) return;
      event.preventDefault();
      const proceed = (): void => {
        isConfirmed = true;
        location.assign(link.href);
      };
      confirmLeave({ confirmLabel: 'Leave this page', proceed });
    };
    const onBeforeUnload = (event: BeforeUnloadEvent): void => {
      if (debug.unsavedLines > 0 && !isConfirmed) event.preventDefault();
    };
    document.addEventListener('click', onClick);
    addEventListener('beforeunload', onBeforeUnload);
    return () => {
      document.removeEventListener('click', onClick);
      removeEventListener('beforeunload', onBeforeUnload);
    };
  }, [debug, confirmLeave]);
}
