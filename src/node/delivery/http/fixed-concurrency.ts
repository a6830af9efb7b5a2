import { MAIL_TARGET } from '../../../tasks/callbacks/mail-url.ts';
import type { StateMeta } from '../../../tasks/entities.ts';

/** Relays limit the connections of each client. */
const MAIL_CONCURRENCY = 2;

/** Returns a target's cluster-wide concurrency, or undefined if it is adaptive. */
export const getFixedConcurrency = (targets: StateMeta['targets'], target: string): number | undefined =>
  targets?.[target]?.concurrency ?? (target === MAIL_TARGET ? MAIL_CONCURRENCY : undefined);
