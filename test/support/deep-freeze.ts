export type Freeze = <T>(value: T) => T;

/**
 * Versions of an entity share most of their objects. `Object.isFrozen` would also skip a shallowly frozen one. An object
 * is added only if it was frozen before the visit, because most are visited once, and a large WeakSet is slow.
 */
const deeplyFrozen = new WeakSet<object>();

/**
 * Freezes plain data in place. It rejects other objects, because freezing does not protect the content of a Map, a Set
 * or a typed array, and the state could not store them.
 *
 * Only finished values may be frozen. Immer copies a frozen base as usual, but does not look for drafts inside a frozen
 * object (`isFrozen` in its src/core/finalize.ts).
 */
export function deepFreeze<T>(value: T): T {
  if (typeof value !== 'object' || value === null) return value;
  const wasFrozen = Object.isFrozen(value);
  if (wasFrozen && deeplyFrozen.has(value)) return value;
  const prototype = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== Array.prototype && prototype !== null)
    throw new TypeError(`Cannot freeze a ${value.constructor.name}: events and entities must be plain data`);
  for (const child of Object.values(value)) deepFreeze(child);
  if (wasFrozen) deeplyFrozen.add(value);
  return Object.freeze(value);
}

/** Whether an error message is V8's for a write to a frozen object, or that of `deepFreeze`. */
export const isFreezeViolation = (message: string): boolean =>
  /Cannot (assign to read only|add|delete|define|redefine) property|Cannot freeze/.test(message);
