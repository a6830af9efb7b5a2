import { CUT_MARK } from '../../../../tasks/callbacks/redact-secrets.ts';

/**
 * The forms of a line in a stack trace. They require a place in the code, because a message may begin with "at" or "#1"
 * too. Each is anchored, and its repetitions do not overlap, so it takes linear time.
 */
const FRAME_PATTERNS = [
  // PHP
  /^#\d+ (?:.*\.\w+\(\d+\): |\[internal function\]: |\{main\})/,
  // Java and .NET
  /^at [^\s(.]+\.[^\s(]+\([^()]*\)(?:$| in | ~?\[)/,
  /^--- End of stack trace from previous location/,
  // Tomcat's error page
  /^[^\s(]+\((?:\w+\.java:\d+|Native Method)\)$/,
  // Node
  /^at (?:async |new )?(?:\S+ (?:\[as \S+\] )?\(.*|\S+)(?:\D:\d+:\d+|<anonymous>|index \d+)\)?$/,
  // Node, in a page that does not escape `<anonymous>`
  /^at (?:new )?\S+ \(\)$/,
];

const isFrame = (line: string): boolean => FRAME_PATTERNS.some((pattern) => pattern.test(line));

/**
 * Replaces the inner frames of each stack with a mark. The last frame stays, because an excerpt that ends with the mark
 * gets a shorter alert. The text must already be redacted, since a secret can span lines (I11).
 */
export function shortenStacks(text: string): string {
  const lines = text.split('\n');
  const frames = lines.map((line) => isFrame(line.trim()));
  const isInner = (at: number): boolean => Boolean(frames[at - 1] && frames[at] && frames[at + 1]);
  const marked = lines.map((line, at) => (isInner(at) ? CUT_MARK : line));
  return marked.filter((_, at) => !(isInner(at) && isInner(at - 1))).join('\n');
}
