/** Lets other modules connect to the same NATS servers as this node. */

export { CredentialReloader } from '../../transport/credential-reloader.ts';
export { derivePublicKey, type NatsConnectionConfig } from '../../transport/nats-access.ts';
export { ReconnectingConnection, type SubscriptionSpec } from '../../transport/reconnecting-connection.ts';
export { type ProbeResult, probeServer } from '../../transport/server-probe.ts';
