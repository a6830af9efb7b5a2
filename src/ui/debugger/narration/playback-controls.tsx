import { Pause, Play, RotateCcw, StepBack, StepForward } from 'lucide-preact';
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks';
import { Button } from '../../components/button.tsx';

/** During autoplay, each sentence is shown for this time plus a time per character. */
const READING_BASE_MS = 900;
const READING_PER_CHAR_MS = 28;

interface PlaybackControlsProps {
  /** The current sentence. Its length sets the autoplay delay. */
  readonly sentence: string;
  readonly isAtStart: boolean;
  readonly isAtEnd: boolean;
  /** Whether no further step is possible. Never true in the sandbox. */
  readonly isFinished?: boolean;
  readonly isPlaying: boolean;
  readonly setPlaying: (isPlaying: boolean) => void;
  readonly next: () => void;
  readonly back: () => void;
  readonly restart: () => void;
}

/** The buttons that step through a narration or play it automatically. The left and right arrow keys also step. */
export function PlaybackControls(props: PlaybackControlsProps) {
  const { sentence, isAtStart, isAtEnd, isFinished = false, isPlaying, setPlaying, next, back, restart } = props;
  useEffect(() => {
    if (!isPlaying) return;
    if (isAtEnd) {
      setPlaying(false);
      return;
    }
    const timer = setTimeout(next, READING_BASE_MS + READING_PER_CHAR_MS * sentence.length);
    return () => clearTimeout(timer);
  });
  const controls = useRef<HTMLDivElement | null>(null);
  const focused = document.activeElement;
  // A button is disabled at either end of the narration, and would take the keyboard focus with it.
  useLayoutEffect(() => {
    if (controls.current?.contains(focused) && focused?.matches(':disabled'))
      controls.current.querySelector<HTMLElement>('button:enabled')?.focus();
  });
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.altKey || event.ctrlKey || event.metaKey || !['ArrowLeft', 'ArrowRight'].includes(event.key)) return;
    event.preventDefault();
    if (event.key === 'ArrowRight' && !isFinished) next();
    if (event.key === 'ArrowLeft' && !isAtStart) back();
  };
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: the key events come from the buttons inside
    <div class="steps buttons" ref={controls} onKeyDown={onKeyDown}>
      <Button kind="main" disabled={isFinished} onClick={next}>
        <StepForward size={14} aria-hidden="true" />
        Next step
      </Button>
      <Button disabled={isAtEnd} onClick={() => setPlaying(!isPlaying)}>
        {isPlaying ? <Pause size={14} aria-hidden="true" /> : <Play size={14} aria-hidden="true" />}
        {isPlaying ? 'Pause' : 'Play'}
      </Button>
      <Button disabled={isAtStart} onClick={back}>
        <StepBack size={14} aria-hidden="true" />
        Back
      </Button>
      <Button disabled={isAtStart} onClick={restart}>
        <RotateCcw size={14} aria-hidden="true" />
        Restart
      </Button>
    </div>
  );
}
