/** Limits and timings of discovery, membership and draining (invariant I10). */

/** How long `add-member` waits to hear from the new member before it returns a warning, and how often it polls. */
export const NEW_MEMBER_CONTACT_TIMEOUT_MS = 2_000;
export const NEW_MEMBER_POLL_INTERVAL_MS = 50;
/** How often a node with an empty data directory sends a discovery request. */
export const DISCOVERY_INTERVAL_MS = 500;
/** How often a leader, or a member without one, announces its cluster to all nodes, and how long they remember that. */
export const ANNOUNCEMENT_INTERVAL_MS = 5_000;
export const ANNOUNCEMENT_TTL_MS = 20_000;
/** How many nodes of other clusters a node remembers. Each is a cluster problem. */
export const FOREIGN_NODES_MAX = 16;
/** How many nodes with an outdated version a node remembers. */
export const OUTDATED_PEERS_MAX = 16;
/** How often a node checks whether a duplicate process is still running as the same member. */
export const DUPLICATE_PROCESS_POLL_INTERVAL_MS = 1_000;
/** How many join challenges from members a node caches. This exceeds the size of any cluster. */
export const CACHED_JOIN_CHALLENGES_MAX = 64;
/** The maximum number and total size of RPC messages buffered for one peer until the end of a turn. */
export const RPC_OUTBOX_MESSAGES_MAX = 10_000;
export const RPC_OUTBOX_BYTES_MAX = 32 * 1_024 * 1_024;
/** How long a leader that is shutting down tries to transfer leadership, and the delay between attempts. */
export const LEADERSHIP_TRANSFER_TIMEOUT_MS = 2_000;
export const LEADERSHIP_TRANSFER_RETRY_MS = 100;
/**
 * How often a node announces that it is shutting down, and how soon its peers have most likely received the
 * announcement.
 */
export const DRAIN_ANNOUNCE_INTERVAL_MS = 500;
export const DRAIN_PROPAGATION_MS = 20;
/** How long a draining node waits for the leader's acknowledgement and for earlier claims to arrive. */
export const DRAIN_ACK_TIMEOUT_MS = 1_000;
