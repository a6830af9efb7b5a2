import { LogApplier } from '../../src/node/replication/applier.ts';
import { ProposalQueue } from '../../src/node/replication/proposal-queue.ts';
import { deepFreeze } from '../support/deep-freeze.ts';

const { add } = ProposalQueue.prototype;
const { apply } = LogApplier.prototype;

/**
 * Makes all nodes in this thread freeze their events. It wraps two methods, so that production needs no hook.
 *
 * A leader applies the objects that it proposed, so they are frozen when they are encoded, before `evolve` gets them.
 * Events that a node decodes from its log are frozen after `evolve`, before the rest of the node gets them.
 */
export function freezeNodeEvents(): void {
  ProposalQueue.prototype.add = function (decision, ...rest) {
    add.call(this, deepFreeze(decision), ...rest);
  };
  LogApplier.prototype.apply = function (applied) {
    apply.call(this, (entry) => applied(deepFreeze(entry)));
  };
}
