import assert from 'node:assert/strict';
import { test } from 'node:test';
import { authorizeNamespace } from '../../../../src/api/http/auth/authorize.ts';
import type { Caller } from '../../../../src/api/http/auth/caller.ts';

test('a token that is scoped to a namespace cannot query another one', () => {
  const caller = { namespace: 'shop' } as Caller;
  assert.equal(authorizeNamespace('billing', caller)?.code, 'forbidden');
  assert.equal(authorizeNamespace('shop', caller), null);
  assert.equal(authorizeNamespace(undefined, caller), null);
  assert.equal(authorizeNamespace('billing', { ...caller, namespace: null }), null);
});
