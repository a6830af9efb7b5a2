import type { AgentOptions } from 'node:http';

type LookupFunction = NonNullable<AgentOptions['lookup']>;
type LookupResult = Parameters<Parameters<LookupFunction>[2]>;

/** Half of the shortest timeout of a poll. */
const FRESH_RESULT_WAIT_MS = 250;

/**
 * Wraps the lookups of one host. If a lookup is slow, the connection uses the addresses of the previous one. A silent
 * name server delays every lookup by five seconds (resolv.conf(5)), and a result or heartbeat cannot wait that long.
 */
export function createHostLookup(lookup: LookupFunction): LookupFunction {
  let previous: LookupResult | null = null;
  let pending: Promise<LookupResult> | null = null;
  return (host, options, done) => {
    // A lookup occupies a thread and cannot be cancelled, so connections share it.
    pending ??= new Promise<LookupResult>((resolve) => lookup(host, options, (...result) => resolve(result))).then(
      (result) => {
        pending = null;
        previous = result[0] ? null : result;
        return result;
      },
    );
    const fallback = new Promise<LookupResult>((resolve) => {
      if (previous !== null) setTimeout(resolve, FRESH_RESULT_WAIT_MS, previous).unref();
    });
    void Promise.race([pending, fallback]).then((result) => done(...result));
  };
}
