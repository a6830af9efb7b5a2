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

/** The frames of runtimes and of common libraries. Java and .NET name no folder of dependencies. */
const LIBRARY_PATTERNS = [
  /[\\/](?:node_modules|vendor)[\\/]|[ (]node:|\((?:<anonymous>|index \d+)\)$|\[internal function\]|\{main\}|^---/,
  /^(?:at )?(?:javax?|jakarta|jdk|sun|kotlin|scala|io\.netty|System|Microsoft|Newtonsoft|Npgsql)\./,
  /^(?:at )?(?:org\.(?:apache|eclipse|hibernate|postgresql|springframework)|com\.(?:fasterxml|mysql|sun|zaxxer))\./,
];

const isLibraryFrame = (line: string): boolean => LIBRARY_PATTERNS.some((pattern) => pattern.test(line));

/** An alert shows only both ends of the excerpt, so more frames would push a later error out of it. */
const EARLY_STACK_CHARS_MAX = 200;

/**
 * Reduces each stack to the first frame of the application and its last frame, with a mark for each gap. The last frame
 * stays, because an excerpt that ends with the mark gets a shorter alert. The text must already be redacted, since a
 * secret can span lines (I11).
 *
 * An unknown library looks like the application. So a stack at the beginning keeps further frames, up to `bytesMax`.
 */
export function shortenStacks(text: string, bytesMax = 0): string {
  const lines = text.split('\n');
  const frames = lines.map((line) => isFrame(line.trim()));
  const kept = frames.map((_, at) => !(frames[at] && frames[at + 1]));
  for (let start = frames.indexOf(true); start !== -1; start = frames.indexOf(true, start)) {
    const end = kept.indexOf(true, start) + 1;
    const applicationAt = lines.slice(start, end).findIndex((line) => !isLibraryFrame(line.trim()));
    kept[start + Math.max(applicationAt, 0)] = true;
    start = end;
  }
  const joinKept = (): string =>
    lines.flatMap((line, at) => (kept[at] ? line : kept[at - 1] === false ? [] : CUT_MARK)).join('\n');

  const firstAt = frames.indexOf(true);
  const isEarly = lines.slice(0, firstAt).join('\n').length <= EARLY_STACK_CHARS_MAX;
  let spareBytes = isEarly ? bytesMax - Buffer.byteLength(joinKept()) : 0;
  for (let at = firstAt; frames[at] && spareBytes > 0; at += 1) {
    if (!kept[at]) spareBytes -= Buffer.byteLength(`${lines[at]}\n`);
    kept[at] ||= spareBytes >= 0;
  }
  return joinKept();
}
