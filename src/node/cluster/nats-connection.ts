/** Lets other modules connect to the same NATS servers as this node. */

export { CredentialReloader } from '../../transport/credential-reloader.ts';
export type { NatsConnectionConfig } from '../../transport/nats-access.ts';
export { derivePublicKey } from '../../transport/nats-access.ts';
export type { SubscriptionSpec } from '../../transport/reconnecting-connection.ts';
export { ReconnectingConnection } from '../../transport/reconnecting-connection.ts';
export { type ProbeResult, probeServer } from '../../transport/server-probe.ts';
