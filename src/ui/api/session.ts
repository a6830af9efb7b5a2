import { invalidTokenProblem, missingTokenProblem, type RequestProblem, signedOutProblem } from './problem.ts';

/**
 * The sign-in state of one browser tab. The API token is stored in sessionStorage, so it is discarded when the tab
 * closes; a new tab gets the token from the open tabs. The browser never sends the token automatically, and the page's
 * Content Security Policy prevents it from reaching another host.
 */
export interface Session {
  token(): string | null;
  /** Whether there is a token that the node has not rejected. */
  isSignedIn(): boolean;
  /** Returns the reason why the user has to sign in, or null if no sign-in is needed. */
  refusal(): RequestProblem | null;
  signIn(token: string): void;
  signOut(): void;
  onUnauthorized(problem: RequestProblem): void;
  /** Subscribes to session changes, and returns the unsubscribe function. */
  subscribe(listener: () => void): () => void;
}

/** The subset of the Web Storage API that the session uses. Its methods throw if the browser blocks storage. */
export type TokenStorage = Pick<Storage, 'getItem' | 'setItem' | 'removeItem'>;

/** A message between browser tabs that keeps their sessions in sync. */
export type TabMessage =
  | { readonly kind: 'asking' }
  | { readonly kind: 'signed in'; readonly token: string }
  | { readonly kind: 'signed out' };

/** A channel to the other tabs that show pages of this node. A tab never receives its own messages. */
export interface TabChannel {
  broadcast(message: TabMessage): void;
  listen(listener: (message: TabMessage) => void): void;
}

const TOKEN_STORAGE_KEY = 'xcron-token';
/**
 * Matches the characters that are allowed in a header (RFC 9110 §5.5), except spaces (RFC 6750 §2.1). Any other token
 * would make every request fail.
 */
const VALID_TOKEN = /^[\x21-\x7e]+$/;

export function createSession(storage: TokenStorage, channel?: TabChannel): Session {
  let token: string | null = tryStorage(() => storage.getItem(TOKEN_STORAGE_KEY)) ?? null;
  let refusal: RequestProblem | null = null;
  const listeners = new Set<() => void>();
  const notifyListeners = (): void => {
    for (const listener of listeners) listener();
  };
  // A manual edit may have stored an invalid token.
  if (token !== null && !VALID_TOKEN.test(token)) {
    const isGiven = token.trim() !== '';
    token = null;
    if (isGiven) refusal = invalidTokenProblem();
    tryStorage(() => storage.removeItem(TOKEN_STORAGE_KEY));
  }
  const setToken = (next: string | null): void => {
    token = next;
    refusal = null;
    tryStorage(() =>
      next === null ? storage.removeItem(TOKEN_STORAGE_KEY) : storage.setItem(TOKEN_STORAGE_KEY, next),
    );
    notifyListeners();
  };
  const onUnauthorized = (problem: RequestProblem): void => {
    refusal = problem;
    notifyListeners();
  };
  const isSignedIn = (): boolean => token !== null && refusal === null;
  const clearSession = (): void => {
    setToken(null);
    onUnauthorized(signedOutProblem());
  };
  channel?.listen((message) => {
    if (message.kind === 'signed out') clearSession();
    else if (message.kind === 'asking' && token !== null && isSignedIn())
      channel.broadcast({ kind: 'signed in', token });
    // A tab that is already signed in keeps its token, because it may belong to another user.
    else if (message.kind === 'signed in' && !isSignedIn() && VALID_TOKEN.test(message.token)) setToken(message.token);
  });
  if (token === null) channel?.broadcast({ kind: 'asking' });
  return {
    token: () => token,
    isSignedIn,
    refusal: () => refusal,
    signIn(input) {
      const token = input.trim();
      if (!VALID_TOKEN.test(token)) return onUnauthorized(token === '' ? missingTokenProblem() : invalidTokenProblem());
      setToken(token);
      channel?.broadcast({ kind: 'signed in', token });
    },
    signOut() {
      clearSession();
      channel?.broadcast({ kind: 'signed out' });
    },
    onUnauthorized,
    subscribe(listener) {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
  };
}

/** Ignores storage errors. If the browser blocks storage, the token lasts only while the page is open. */
function tryStorage<T>(use: () => T): T | undefined {
  try {
    return use();
  } catch {
    return undefined;
  }
}
