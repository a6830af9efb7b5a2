import { ok, type Result, refused } from '../../../../lib/base/result.ts';
import type { CallbackRequest } from '../../../rpc/callback-request.ts';
import type { CallbackCredentials, CredentialScope, OAuthClient } from './callback-credentials.ts';
import { secretNamesIn } from './interpolate-secrets.ts';

interface CredentialUse {
  readonly origin: string;
  readonly headers: CallbackRequest['headers'];
  readonly namespace: string | undefined;
}

interface ScopeError {
  readonly field: 'url' | 'headers';
  readonly message: string;
}

const servesNamespace = ({ namespaces }: CredentialScope, namespace: string | undefined): boolean =>
  namespaces === null || (namespace !== undefined && namespaces.includes(namespace));

/** It does not name the namespaces that have access, because a tenant may read it. */
const describeNamespaceError = (subject: string, namespace: string | undefined): string =>
  `${subject} is not available to ${namespace === undefined ? 'tasks without a namespace' : `the namespace "${namespace}"`}: see "namespaces" in callback_credentials`;

/**
 * Checks that a request stays within the origins and namespaces of its credentials, both when its task is written and
 * when it is sent. Returns the client whose access token it needs, or null.
 */
export function checkCredentialScope(
  { oauth2, certificates }: CallbackCredentials,
  { origin, headers, namespace }: CredentialUse,
): Result<OAuthClient | null, ScopeError> {
  // All requests to an origin share its connections, so none can be sent without the certificate.
  const certificate = certificates.get(origin);
  if (certificate !== undefined && !servesNamespace(certificate, namespace))
    return refused({
      field: 'url',
      message: describeNamespaceError(`the client certificate for ${origin}`, namespace),
    });
  const names = Object.values(headers).flatMap(secretNamesIn);
  const [client, another] = names.flatMap((name) => oauth2.get(name) ?? []);
  if (client === undefined) return ok(null);
  const refuse = (message: string): Result<never, ScopeError> => refused({ field: 'headers', message });
  const subject = `the OAuth token "${client.name}"`;
  if (client.origins.length === 0) return refuse(`${subject} is reserved for --smtp-oauth`);
  if (!servesNamespace(client, namespace)) return refuse(describeNamespaceError(subject, namespace));
  if (!client.origins.includes(origin))
    return refuse(`${subject} may not be sent to ${origin}: see "origins" in callback_credentials`);
  // A token is exempt from the size limits of headers, and a 401 would not say which of two was rejected.
  return another === undefined ? ok(client) : refuse('a request can have only one reference to an OAuth token');
}
