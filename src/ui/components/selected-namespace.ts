import { createSharedPreference, loadPreference, savePreference } from './preferences.ts';

const STORAGE_KEY = 'xcron-namespace';

/** The namespace that all pages show, and that every request names. It is stored per tab. The empty string means all. */
export const selectedNamespace = createSharedPreference(STORAGE_KEY, (text) => text ?? '', 'sessionStorage');

/**
 * Loads the page again in another namespace, at the route `hash`. A person's role, events and drafts all depend on the
 * namespace. The running page keeps its own, so that the remaining batches of a bulk action cannot land in the new one.
 * Returns false, and does nothing, if the browser does not store the choice.
 */
export function restartInNamespace(namespace: string, hash: string): boolean {
  savePreference(STORAGE_KEY, namespace, 'sessionStorage');
  if (loadPreference(STORAGE_KEY, 'sessionStorage') !== namespace) return false;
  history.replaceState(null, '', location.pathname + hash);
  location.reload();
  return true;
}
