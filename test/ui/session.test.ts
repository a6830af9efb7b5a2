import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { problemFromResponse } from '../../src/ui/api/problem.ts';
import { createSession, type TabMessage, type TokenStorage } from '../../src/ui/api/session.ts';

function storage(): TokenStorage & { readonly kept: Map<string, string> } {
  const kept = new Map<string, string>();
  return {
    kept,
    getItem: (name) => kept.get(name) ?? null,
    setItem: (name, value) => void kept.set(name, value),
    removeItem: (name) => void kept.delete(name),
  };
}

describe('the dashboard session', () => {
  test('the session token survives a page reload and is removed on sign-out', () => {
    const tab = storage();
    createSession(tab).signIn(' secret\n');
    const session = createSession(tab);
    assert.equal(session.token(), 'secret');
    session.signOut();
    assert.equal(session.token(), null);
    assert.equal(session.refusal()?.kind, 'signed_out');
    assert.equal(tab.kept.size, 0);
  });

  test('the session keeps a token error until the next sign-in, and notifies subscribers of both events', () => {
    const session = createSession(storage());
    const seen: (string | undefined)[] = [];
    const stop = session.subscribe(() => seen.push(session.refusal()?.kind));
    session.onUnauthorized(problemFromResponse(403, { code: 'sign_in_required' }, false));
    session.signIn('secret');
    stop();
    session.signOut();
    assert.deepEqual(seen, ['signed_out', undefined]);
  });

  test('a token that is invalid in an HTTP header is rejected, whether typed or stored', () => {
    for (const invalid of ['☃', '“secret”', 'se\u200Bcret', 'se cret']) {
      const tab = storage();
      const session = createSession(tab);
      session.signIn(invalid);
      assert.match(session.refusal()?.detail ?? '', /^A token only has visible ASCII characters/, invalid);
      assert.deepEqual([session.token(), tab.kept.size], [null, 0]);
      tab.setItem('xcron-token', invalid);
      const later = createSession(tab);
      assert.deepEqual([later.token(), later.refusal()?.title, tab.kept.size], [null, 'This is not a valid token', 0]);
      later.signIn('secret');
      assert.deepEqual([later.token(), later.refusal()], ['secret', null]);
    }
  });

  test('an empty token is rejected when typed, and ignored when stored', () => {
    const session = createSession(storage());
    session.signIn(' \n');
    assert.equal(session.refusal()?.title, 'No token was given');
    const tab = storage();
    tab.setItem('xcron-token', '');
    assert.equal(createSession(tab).refusal(), null);
  });

  test('a session whose token was rejected is not signed in', () => {
    const session = createSession(storage());
    assert.equal(session.isSignedIn(), false);
    session.signIn('wrong');
    assert.equal(session.isSignedIn(), true);
    session.onUnauthorized(problemFromResponse(403, { code: 'sign_in_required' }, true));
    assert.equal(session.isSignedIn(), false);
  });

  test('the session keeps the token in memory if the browser blocks storage', () => {
    const forbidden = (): never => {
      throw new Error('forbidden');
    };
    const session = createSession({ getItem: forbidden, setItem: forbidden, removeItem: forbidden });
    session.signIn('secret');
    assert.equal(session.token(), 'secret');
  });

  test('a new tab gets the token from an open tab, and signing out signs out all tabs', () => {
    const tabs: ((message: TabMessage) => void)[] = [];
    const open = (tab = storage()) => {
      const own = (message: TabMessage): void => onMessage(message);
      let onMessage: (message: TabMessage) => void = () => {};
      tabs.push(own);
      const broadcast = (message: TabMessage): void => {
        for (const other of tabs) if (other !== own) other(message);
      };
      const listen = (listener: typeof onMessage): void => {
        onMessage = listener;
      };
      return createSession(tab, { broadcast, listen });
    };
    const first = open();
    first.signIn('secret');
    const kept = storage();
    const second = open(kept);
    assert.deepEqual([second.token(), kept.kept.size], ['secret', 1]);
    // A tab with a rejected token does not share it, and accepts a new token from another tab.
    first.onUnauthorized(problemFromResponse(403, { code: 'sign_in_required' }, true));
    second.onUnauthorized(problemFromResponse(403, { code: 'sign_in_required' }, true));
    assert.equal(open().token(), null);
    second.signIn('renewed');
    assert.deepEqual([first.token(), first.isSignedIn()], ['renewed', true]);
    first.signOut();
    assert.deepEqual([second.token(), second.refusal()?.title, kept.kept.size], [null, 'You are signed out', 0]);
  });
});
