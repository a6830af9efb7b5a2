import { type ComponentChildren, createContext } from 'preact';
import { useContext } from 'preact/hooks';
import { hasRole, type Role } from '../../tasks/grant.ts';
import type { Client } from '../api/client.ts';
import { useAnswer } from '../api/use-answer.ts';
import { Notice } from './notice.tsx';

/** What the token of the user may do, so that pages only offer that. The node checks it anyway. */
interface WhoAmI {
  readonly role: Role;
  /** Null if the token belongs to no namespace. */
  readonly namespace?: string | null;
}

const User = createContext<WhoAmI | null>(null);
const ASKED_AGAIN_MS = 60_000;

/** Asks the node once for all parts of a page. Nothing is offered before the answer. */
export function RoleProvider({ client, children }: { readonly client: Client; readonly children: ComponentChildren }) {
  const { value } = useAnswer<WhoAmI>(client, 'v1/whoami', {}, ASKED_AGAIN_MS);
  return <User.Provider value={value}>{children}</User.Provider>;
}

/** Whether the user has at least this role: `editor` to change tasks, `operator` to change the cluster. */
export function useHasRole(needed: Role): boolean {
  const user = useContext(User);
  return user !== null && hasRole(user.role, needed);
}

/** Null until the node has said it. */
export const useRole = (): Role | null => useContext(User)?.role ?? null;

/** The namespace in which the user creates tasks. */
export const useNamespace = (): string | null => useContext(User)?.namespace ?? null;

/** The way to a new task, for those who may create one. */
export function NewTaskLink({ children }: { readonly children: string }) {
  if (!useHasRole('editor')) return null;
  return (
    <a class="button button-main" href="#/new">
      {children}
    </a>
  );
}

/** A form that only editors can send. Addresses and keys lead there, too. */
export function ForEditors({ children }: { readonly children: ComponentChildren }) {
  const user = useContext(User);
  if (user === null || hasRole(user.role, 'editor')) return <>{children}</>;
  return (
    <Notice kind="warn" title="Your token may not change tasks">
      An admin of the cluster can give you one with the role editor.
    </Notice>
  );
}
