/** Once the page has rendered, focuses its content if the focused control was removed or disabled. */
export function recoverFocus(): void {
  queueMicrotask(() => {
    if (document.activeElement?.matches('body, :disabled'))
      document.getElementById('content')?.focus({ preventScroll: true });
  });
}
