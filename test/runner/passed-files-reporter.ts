import type { TestEvent } from 'node:test/reporters';

/** A reporter for Node's test runner. It prints the name of each top-level suite that passed, which is a test file. */
export default async function* reportPassedFiles(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  for await (const event of events)
    if (event.type === 'test:pass' && event.data.nesting === 0) yield `${event.data.name}\n`;
}
