import { type ComponentChildren, createContext } from 'preact';
import { useContext, useLayoutEffect, useState } from 'preact/hooks';
import { hasRole, type Role } from '../../tasks/access/grant.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { WhoAmI } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import type { PageContext } from '../page.ts';
import { Alert } from './alert.tsx';
import { isPerson, useGrantedNamespace } from './teams.ts';

/** The permissions of the user's token. Pages use them to hide actions; the node enforces them regardless. */
const UserContext = createContext<WhoAmI | null>(null);

/** The state of the login at a proxy. `no_role`: the person is signed in, but none of their groups has a role. */
type Login = { readonly kind: 'valid' | 'expired' } | { readonly kind: 'no_role'; readonly problem: RequestProblem };

const VALID_LOGIN: Login = { kind: 'valid' };
const EXPIRED_LOGIN: Login = { kind: 'expired' };
const LoginContext = createContext<Login>(VALID_LOGIN);
const REFRESH_INTERVAL_MS = 60_000;

interface RoleProviderProps {
  readonly page: PageContext;
  readonly children: ComponentChildren;
}

/** Fetches the user's role once for all components of a page. No actions are offered until the response arrives. */
export function RoleProvider({ page, children }: RoleProviderProps) {
  const { session } = page;
  const [, redraw] = useState(0);
  useLayoutEffect(() => session.subscribe(() => redraw((times) => times + 1)), [session]);
  return (
    <UserProvider key={session.token()} page={page}>
      {children}
    </UserProvider>
  );
}

function UserProvider({ page, children }: RoleProviderProps) {
  const { client, session } = page;
  const path = session.refusal() === null ? 'v1/whoami' : null;
  const { value, problem, reload } = useFetch<WhoAmI>(client, path, {}, REFRESH_INTERVAL_MS);
  const user = path === null ? null : value;
  const [isExpired, setExpired] = useState(false);
  useLayoutEffect(
    () =>
      client.subscribe((latest) => {
        if (latest === null || latest.kind === 'proxy_login') setExpired(latest !== null);
        // Unlike the role of a token, a person's roles can change whenever the proxy renews the ID token.
        else if (latest.code === 'forbidden' && isPerson(user)) reload();
      }),
    [client, user],
  );
  const hasNoRole = problem?.code === 'forbidden' && session.token() === null;
  useGrantedNamespace(user, hasNoRole);
  const loginWithRole = isExpired ? EXPIRED_LOGIN : VALID_LOGIN;
  return (
    <LoginContext.Provider value={hasNoRole ? { kind: 'no_role', problem } : loginWithRole}>
      <UserContext.Provider value={user}>{children}</UserContext.Provider>
    </LoginContext.Provider>
  );
}

export const useLogin = (): Login => useContext(LoginContext);

/** Returns the signed-in user, or null until the node has responded. */
export const useUser = (): WhoAmI | null => useContext(UserContext);

/** Whether the user has at least this role: `editor` to change tasks, `operator` to change the cluster. */
export function useHasRole(needed: Role): boolean {
  const user = useContext(UserContext);
  return user !== null && hasRole(user.role, needed);
}

/** A link to the new task form, shown only to users who may create tasks. */
export function NewTaskLink({ children }: { readonly children: string }) {
  if (!useHasRole('editor')) return null;
  return (
    <a class="button button-main" href="#/new">
      {children}
    </a>
  );
}

/** Guards a form that only editors may submit. Other users can still reach it by URL or keyboard shortcut. */
export function RequireEditor({ children }: { readonly children: ComponentChildren }) {
  const user = useContext(UserContext);
  if (user === null || hasRole(user.role, 'editor')) return <>{children}</>;
  if (isPerson(user))
    return (
      <Alert kind="warn" title="Your role is not allowed to change tasks">
        Select a namespace in which you are an editor, or ask a cluster admin for that role.
      </Alert>
    );
  return (
    <Alert kind="warn" title="Your token is not allowed to change tasks">
      Ask a cluster admin for a token with the editor role.
    </Alert>
  );
}
