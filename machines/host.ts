import {
  type Actor,
  type ActorOptions,
  type AnyStateMachine,
  createActor,
  fromPromise,
  type SnapshotFrom,
  toPromise,
} from 'xstate';
import { formatEventType } from './chart.ts';

/** The environment of a node's lifecycle machines: the clock behind their delays, and the trace of their transitions. */
export interface MachineHost {
  readonly clock: NonNullable<ActorOptions<AnyStateMachine>['clock']>;
  readonly onTransition: (
    machine: string,
    event: string,
    state: string,
    actor: { readonly isActive: boolean; readonly context: unknown },
  ) => void;
}

/** Creates an actor that runs on the host's clock and reports its transitions. The caller starts it. */
export function createHostedActor<Machine extends AnyStateMachine>(
  machine: Machine,
  host: MachineHost,
): Actor<Machine> {
  return createActor<AnyStateMachine>(machine, {
    clock: host.clock,
    inspect(inspection) {
      // Invoked actors report here too.
      if (inspection.type !== '@xstate.snapshot' || inspection.actorRef.sessionId !== inspection.rootId) return;
      const { value, status, context } = inspection.snapshot as SnapshotFrom<AnyStateMachine>;
      host.onTransition(machine.id, formatEventType(inspection.event.type), String(value), {
        isActive: status === 'active',
        context,
      });
    },
  }) as Actor<Machine>;
}

/**
 * Starts an actor and resolves when it reaches a final state. Rejects if an invoked actor fails and the machine does not
 * handle that. When `stopSignal` aborts, the machine receives `STOP`.
 */
export async function runToCompletion(actor: Actor<AnyStateMachine>, stopSignal?: AbortSignal): Promise<void> {
  const stop = (): void => actor.send({ type: 'STOP' });
  const completion = toPromise(actor);
  stopSignal?.addEventListener('abort', stop);
  try {
    actor.start();
    if (stopSignal?.aborted === true && actor.getSnapshot().status === 'active') stop();
    await completion;
  } finally {
    stopSignal?.removeEventListener('abort', stop);
  }
}

/** Wraps asynchronous work as an invoked actor. `signal` aborts when the machine leaves the invoking state. */
export const step = <Output = void>(work: (signal: AbortSignal) => Promise<Output>) =>
  fromPromise<Output>(({ signal }) => work(signal));

/** Creates steps whose end can be awaited. A cancelled step may still be writing to disk after the machine has finished. */
export function trackSteps() {
  let pending: Promise<unknown> = Promise.resolve();
  return {
    step: <Output = void>(work: (signal: AbortSignal) => Promise<Output>) =>
      step((signal) => {
        const result = work(signal);
        pending = result.catch(() => {});
        return result;
      }),
    settled: (): Promise<unknown> => pending,
  };
}

/** The placeholder of a step that the node supplies with `machine.provide`. It never finishes. */
export const providedStep = <Output = void>() => step<Output>(() => new Promise(() => {}));

/** The placeholder of an action that the node supplies. */
export const providedAction = (): void => {};

/** The placeholder of a guard that the node supplies. */
export const providedGuard = (): boolean => false;
