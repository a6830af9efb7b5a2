import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { Button } from './button.tsx';
import { Dialog, type DialogProps } from './dialog.tsx';

export interface BatchAction {
  readonly state: 'asking' | 'busy' | 'stopped' | 'done';
  start(sendBatches: () => Promise<void>): void;
  stop(): void;
  /** Call it only if work remains: a refusal marks the action as stopped. */
  mayContinue(): boolean;
}

/** The state of an action that takes several requests. A stop lets the current request end, so the count is exact. */
export function useBatchAction(): BatchAction {
  const [state, setState] = useState<BatchAction['state']>('asking');
  const { current: flags } = useRef({ isStopping: false, isStopped: false });
  const stop = (): void => {
    flags.isStopping = true;
  };
  useEffect(() => stop, []);
  return {
    state,
    stop,
    start(sendBatches) {
      setState('busy');
      void sendBatches().then(() => setState(flags.isStopped ? 'stopped' : 'done'));
    },
    mayContinue() {
      flags.isStopped = flags.isStopping;
      return !flags.isStopped;
    },
  };
}

interface BatchDialogProps extends Pick<DialogProps, 'title' | 'onClose' | 'children'> {
  readonly action: BatchAction;
  /** What the action has done, such as "3 runs queued". */
  readonly progress: string;
  readonly confirmButton: ComponentChildren;
  readonly cancelLabel?: string;
}

/** Confirms a batch action, and stays open until it has shown how far the action got. */
export function BatchDialog({ action, progress, confirmButton, cancelLabel = 'Cancel', ...dialog }: BatchDialogProps) {
  const { state, stop } = action;
  const status = {
    asking: null,
    busy: `${progress} so far.`,
    stopped: `Stopped: ${progress}. The rest is unchanged.`,
    done: `${progress}.`,
  }[state];
  return (
    <Dialog {...dialog} onStop={state === 'busy' ? stop : undefined}>
      {status === null ? null : <p role="status">{status}</p>}
      {dialog.children}
      <div class="buttons">
        <Button onClick={state === 'busy' ? stop : dialog.onClose}>
          {state === 'asking' ? cancelLabel : state === 'busy' ? 'Stop' : 'Close'}
        </Button>
        {state === 'asking' ? confirmButton : null}
      </div>
    </Dialog>
  );
}
