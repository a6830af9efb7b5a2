import { receive } from '../../../src/client/client.ts';

/** A worker whose job always crashes the process: `crashing-worker.ts NODE_URLS NAMESPACE EXIT_CODE`. */
const [url, namespace, exitCode] = process.argv.slice(2);
receive({ url, namespace, name: 'worker', onError: () => {} }, () => process.exit(Number(exitCode)));
