import type { ClusterId, InstanceId, NodeId } from '../../src/raft/types.ts';
import { packBatch } from '../../src/transport/batch-codec.ts';
import { createFrameSigner, packFrame } from '../../src/transport/frame.ts';
import { IncomingMessageValidator } from '../../src/transport/incoming-messages.ts';
import type { PeerBatch, PeerVersions } from '../../src/transport/transport.ts';

/** Builds frames from n1 to n2, and the validator that checks them at n2. */
export const SUBJECT = 'xcron.demo.raft.0.n2.n1';
export const SECRET = 'of sixteen or more';
const CLUSTER_ID = 'c-1' as ClusterId;

export interface FrameFields {
  readonly clusterId: ClusterId | null;
  readonly instance: string;
  readonly incarnation: number;
  readonly number: number;
  readonly level: number;
  readonly toInstance: string;
  readonly secret: string | null;
}

export function buildFrame(batch: PeerBatch, changes: Partial<FrameFields> = {}): Buffer {
  const { toInstance = 'i-n2', secret = null, ...origin } = changes;
  const packed = packBatch(
    { clusterId: CLUSTER_ID, instance: 'i-n1', incarnation: 1, number: 1, ...origin },
    toInstance,
    batch,
    new Map(),
  );
  return packFrame(SUBJECT, packed.headerJson, packed.blobs, createFrameSigner(secret));
}

/** Builds a frame with an arbitrary JSON header. */
export const buildFrameWithHeader = (headerJson: string, blob = Buffer.alloc(0)): Buffer =>
  packFrame(SUBJECT, headerJson, [blob], createFrameSigner(null));

export const createValidatorForN2 = (
  secret: string | null,
  admit: PeerVersions['admit'] = () => true,
): IncomingMessageValidator =>
  new IncomingMessageValidator({
    names: { cluster: 'demo', group: 0, nodeId: 'n2' as NodeId },
    instance: 'i-n2' as InstanceId,
    clusterId: () => CLUSTER_ID,
    signer: createFrameSigner(secret),
    versions: { admit },
  });
