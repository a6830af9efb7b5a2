import { useLayoutEffect, useRef } from 'preact/hooks';
import type { WhoAmI } from '../api/responses.ts';
import { restartInNamespace, selectedNamespace } from './selected-namespace.ts';

/** With single sign-on, a person can have a role in several namespaces. Each request runs under one of those roles. */

/** Whether the user has signed in as a person, and not with an API token. */
export const isPerson = (user: WhoAmI | null): boolean => user?.grants !== undefined;

/**
 * Lists the namespaces in which a person has a role. A role for all namespaces comes last, as the empty string. The list
 * is empty for an API token.
 */
export function listTeams(user: WhoAmI | null): readonly string[] {
  const namespaces = new Set((user?.grants ?? []).map(({ namespace }) => namespace ?? ''));
  const hasAll = namespaces.delete('');
  const names = [...namespaces].sort();
  return hasAll ? [...names, ''] : names;
}

/**
 * Keeps the selected namespace equal to the one that the node grants. For a namespace that a person lacks, `whoami`
 * responds with another one of theirs, and every other route with a 403.
 */
export function useGrantedNamespace(user: WhoAmI | null, hasNoRole: boolean): void {
  const wasGranted = useRef(false);
  useLayoutEffect(() => {
    if (user === null || !isPerson(user)) return;
    const isFirstResponse = !wasGranted.current;
    wasGranted.current = true;
    const selected = selectedNamespace.get();
    if (hasNoRole) restartInNamespace('', '');
    else if (user.namespace === null || user.namespace === selected) return;
    // A new tab has named no namespace yet, so the node has chosen this one for all its reads.
    else if (isFirstResponse && selected === '') selectedNamespace.set(user.namespace);
    // A page that has just opened keeps its link. Any other route belongs to the lost namespace.
    else restartInNamespace(user.namespace, isFirstResponse ? location.hash : '');
  }, [user, hasNoRole]);
}
