import { relative, resolve } from 'node:path';
import type { TestEvent } from 'node:test/reporters';
import { inspect } from 'node:util';
import { writeCoverageReport } from './coverage.ts';
import { reportSlowFiles } from './slow-files.ts';

type Failure = Extract<TestEvent, { type: 'test:fail' }>['data'];

const HELD_LINES_MAX = 100;

/**
 * A reporter for Node's test runner. It prints each failure in full, and the totals. What the shards print appears only
 * in a run that fails. What a selected file prints appears at once.
 */
export default async function* reportQuietly(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  const heldOutput: string[] = [];
  const takeOutput = (): string => heldOutput.splice(0).slice(-HELD_LINES_MAX).join('');
  let hasAnyFailed = false;
  /** The diagnostics of a test follow its result. */
  let hasLastFailed = false;
  const runningFiles = new Set<string>();
  reportSlowFiles(() => [...runningFiles]);
  for await (const { type, data } of events) {
    if (type === 'test:dequeue' && isSelectedFile(data)) runningFiles.add(data.name);
    if (type === 'test:complete') runningFiles.delete(data.name);
    if (type === 'test:stdout' || type === 'test:stderr') {
      if (data.file.endsWith('.test.ts')) yield data.message;
      else heldOutput.push(data.message);
    }
    if (type === 'test:pass' || type === 'test:fail') hasLastFailed = type === 'test:fail';
    if (type === 'test:fail' && !isCausedBySubtest(data)) yield takeOutput() + formatFailure(data);
    hasAnyFailed ||= hasLastFailed;
    // Node does not report the crash of a process that already had a failure, so its output is the only trace.
    if (type === 'test:plan' && data.nesting === 0 && hasAnyFailed) yield takeOutput();
    if (type === 'test:coverage') yield writeCoverageReport(data.summary);
    // The top level has the totals, and errors that were thrown after their test had ended.
    if (type === 'test:diagnostic' && (data.nesting === 0 || hasLastFailed)) yield `ℹ ${data.message}\n`;
  }
}

/** Node runs the process of a file as a test with the file's name. */
const isSelectedFile = ({ name, file }: Pick<Failure, 'name' | 'file'>): boolean =>
  name.endsWith('.test.ts') && resolve(name) === file;

const isCausedBySubtest = ({ details: { error } }: Failure): boolean =>
  'failureType' in error && error.failureType === 'subtestsFailed';

function formatFailure({ name, file = '', line, details: { error } }: Failure): string {
  // The error of a process that has crashed has its exit code and signal, and no informative cause.
  const cause = 'exitCode' in error ? error : (error.cause ?? error);
  return `\n✖ ${name}\n  ${relative('.', file)}:${line}\n${inspect(cause, { depth: 10 }).replace(/^/gm, '  ')}\n\n`;
}
