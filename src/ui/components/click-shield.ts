/** The default double-click interval of Windows and macOS. */
const SHIELD_MS = 500;
const CONTROLS = 'a, button, [role="option"], [type="checkbox"]';
/** Users press these in quick succession, and none of them changes data. */
const STEPPERS = '.steps, .statechart-controls, [aria-label="Pagination"]';

/**
 * Covers the spot of each click on a control for a moment (`.click-shield` in the styles). The click may put another
 * action there, such as Stop, Resume or the button of the next row, which the second half of a double click would hit.
 * `event.detail` cannot replace this, because some touch browsers do not count taps.
 */
export function shieldClicks(): void {
  const { classList, style } = document.documentElement;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const raise = ({ target, detail, clientX, clientY }: MouseEvent): void => {
    const isFromKeyboard = detail === 0;
    if (isFromKeyboard || !(target instanceof Element) || !target.closest(CONTROLS) || target.closest(STEPPERS)) return;
    style.setProperty('--click-x', `${clientX}px`);
    style.setProperty('--click-y', `${clientY}px`);
    classList.add('click-shield');
    clearTimeout(timer);
    timer = setTimeout(() => classList.remove('click-shield'), SHIELD_MS);
  };
  addEventListener('click', raise, { capture: true });
}
