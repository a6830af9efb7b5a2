/**
 * The runtime's `setImmediate`, if it has a working one. The Edge runtime of Next.js defines a stub that throws. The
 * reference is captured here, so fake timers in tests do not affect it.
 */
export const nativeSetImmediate: ((run: () => void) => unknown) | undefined =
  'EdgeRuntime' in globalThis ? undefined : globalThis.setImmediate;
