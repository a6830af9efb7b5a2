import { useEffect, useState } from 'preact/hooks';
import { Button } from './button.tsx';

const FEEDBACK_DURATION_MS = 2_000;

interface CopyButtonProps {
  readonly text: string;
  /** What the button copies. Screen readers announce it after "Copy". */
  readonly subject: string;
  /** Whether the visible label includes the subject, for a button that is not next to the text it copies. */
  readonly showsSubject?: boolean;
}

export function CopyButton({ text, subject, showsSubject = false }: CopyButtonProps) {
  const [feedback, setFeedback] = useState<string | null>(null);
  useEffect(() => {
    if (feedback === null) return;
    const timer = setTimeout(() => setFeedback(null), FEEDBACK_DURATION_MS);
    return () => clearTimeout(timer);
  }, [feedback]);
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
      setFeedback('Copied');
    } catch {
      // Browsers allow clipboard access only on loopback and over HTTPS.
      setFeedback('Clipboard access denied: copy the text manually');
    }
  };
  return (
    <Button kind="plain" onClick={() => void copy()} label={feedback === null ? `Copy ${subject}` : undefined}>
      <span aria-live="polite">{feedback ?? (showsSubject ? `Copy ${subject}` : 'Copy')}</span>
    </Button>
  );
}

/** Shows a text verbatim, such as a command, or a response that users forward to the target's operators. */
export const CopyableText = ({ text, subject }: Pick<CopyButtonProps, 'text' | 'subject'>) => (
  <div class="answer-text">
    <pre class="code">{text}</pre>
    <CopyButton text={text} subject={subject} />
  </div>
);
