/**
 * Preloaded into a node, so that a test can kill it between two steps that are only milliseconds apart. After the test
 * has sent a pattern over IPC, the node dies of SIGKILL as soon as it encodes a matching decision. That decision
 * therefore reaches no log.
 */
import { writeSync } from 'node:fs';

process.once('message', (source: string) => {
  const pattern = new RegExp(source);
  JSON.stringify = new Proxy(JSON.stringify, {
    apply(stringify, _, args): unknown {
      const text: unknown = Reflect.apply(stringify, JSON, args);
      if (typeof text !== 'string' || !text.startsWith('{"requires":') || !pattern.test(text)) return text;
      writeSync(process.stderr.fd, `crashed at ${Date.now()} before proposing ${text}\n`);
      return process.kill(process.pid, 'SIGKILL');
    },
  });
});
// The listener would otherwise keep a node alive after its shutdown.
process.channel?.unref();
