import type { TestContext } from 'node:test';
import { MOCK_AUDIENCE, type MockIdentityProvider, startMockIdentityProvider } from './mock-identity-provider.ts';
import { startTenantNode, type TenantNode } from './tenant-node.ts';

/** What each group gets, in the fields of `POST /v1/tokens`. */
export const GRANTS_BY_GROUP: Readonly<Record<string, { readonly role: string; readonly namespace?: string }>> = {
  auditors: { role: 'viewer', namespace: 'billing' },
  billing: { role: 'editor', namespace: 'billing' },
  search: { role: 'editor', namespace: 'search' },
  support: { role: 'viewer' },
  developers: { role: 'editor' },
  oncall: { role: 'operator' },
  platform: { role: 'admin' },
};

export const OIDC_GRANTS: readonly string[] = Object.entries(GRANTS_BY_GROUP).map(([group, { role, namespace }]) =>
  namespace === undefined ? `${group}=${role}` : `${group}=${role}:${namespace}`,
);

export interface SignOnNode extends TenantNode {
  readonly provider: MockIdentityProvider;
  /** Returns the ID token of a member of these groups. */
  signIn(...groups: readonly string[]): string;
}

/** Starts a real node with single sign-on, and its identity provider. */
export async function startSignOnNode(
  t: TestContext,
  extraSettings: Readonly<Record<string, string>> = {},
): Promise<SignOnNode> {
  const provider = await startMockIdentityProvider();
  t.after(() => provider.close());
  const settings = { oidc_issuer: provider.issuer, oidc_audience: MOCK_AUDIENCE, oidc_grants: OIDC_GRANTS.join() };
  const node = await startTenantNode(t, {}, { ...settings, ...extraSettings });
  return { ...node, provider, signIn: (...groups) => provider.issue({ groups }) };
}
