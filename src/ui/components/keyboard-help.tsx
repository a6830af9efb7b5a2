import { Keyboard } from 'lucide-preact';
import { useEffect, useState } from 'preact/hooks';
import { Button } from './button.tsx';
import { Dialog } from './dialog.tsx';
import { loadPreference, savePreference } from './preferences.ts';
import { createShortcutMatcher, SHORTCUTS } from './shortcuts.ts';
import { getDisplayZone, setDisplayZone } from './time-zone.ts';

const STORAGE_KEY = 'xcron-shortcuts';

export const areShortcutsOn = (): boolean => loadPreference(STORAGE_KEY) !== 'off';

/** Handles the keyboard shortcuts, and offers a dialog that lists them. */
export function KeyboardHelp() {
  const [isOpen, setOpen] = useState(false);
  const [isOn, setOn] = useState(areShortcutsOn);
  useEffect(() => {
    if (!isOn) return;
    const read = createShortcutMatcher();
    const onKeyDown = (event: KeyboardEvent): void => {
      if (event.ctrlKey || event.metaKey || event.altKey || isTyping(event.target)) return;
      if (document.querySelector('dialog[open]') !== null) return;
      const shortcut = read(event.key, event.timeStamp);
      // The search component handles its own key, because it is also on pages without the other shortcuts.
      if (shortcut === null || shortcut.keys === '/') return;
      event.preventDefault();
      if (shortcut.url !== undefined) location.hash = shortcut.url;
      else if (shortcut.keys === 'u') setDisplayZone(getDisplayZone() === 'utc' ? 'local' : 'utc');
      else setOpen(true);
    };
    document.addEventListener('keydown', onKeyDown);
    return () => document.removeEventListener('keydown', onKeyDown);
  }, [isOn]);
  const setEnabled = (on: boolean): void => {
    savePreference(STORAGE_KEY, on ? 'on' : 'off');
    setOn(on);
  };
  return (
    <>
      <Button kind="plain" onClick={() => setOpen(true)} label="Keyboard shortcuts">
        <Keyboard size={15} aria-hidden="true" />
      </Button>
      {isOpen ? (
        <Dialog title="Keyboard shortcuts" onClose={() => setOpen(false)}>
          <dl class="shortcuts">
            {SHORTCUTS.map(({ keys, description }) => (
              <div key={keys}>
                <dt>
                  {keys.split(' ').map((key) => (
                    <kbd key={key}>{key}</kbd>
                  ))}
                </dt>
                <dd>{description}</dd>
              </div>
            ))}
          </dl>
          <div class="buttons">
            <Button onClick={() => setEnabled(!isOn)}>{isOn ? 'Disable shortcuts' : 'Enable shortcuts'}</Button>
            <Button kind="main" onClick={() => setOpen(false)}>
              Close
            </Button>
          </div>
        </Dialog>
      ) : null}
    </>
  );
}

export const isTyping = (target: EventTarget | null): boolean =>
  target instanceof HTMLElement && target.closest('input, textarea, select, [contenteditable]') !== null;
