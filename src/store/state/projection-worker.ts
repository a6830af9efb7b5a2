import { parentPort, workerData } from 'node:worker_threads';
import { serveProjection } from './projection-server.ts';
import { serveVerifyRequest, type VerifyRequest } from './projection-verify.ts';

/** The worker thread's entry point. The thread either serves the state.db of a node, or verifies one file and exits. */
if (parentPort === null) throw new Error('projection-worker.ts runs as a worker thread');
const verifyRequest = workerData as VerifyRequest | undefined;
if (verifyRequest === undefined) serveProjection(parentPort);
else await serveVerifyRequest(verifyRequest, parentPort);
