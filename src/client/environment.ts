import { DEFAULT_URL, parseNodeUrls } from './requests/node-pool.ts';

/** An empty variable counts as unset. */
function readVariable(name: string): string | undefined {
  try {
    return globalThis.process.env[name] || undefined;
  } catch {
    // Browsers and edge runtimes have no `process`, and Deno may deny access to the environment.
    return undefined;
  }
}

export function resolveNodeUrls(option: string | readonly string[] | undefined): readonly string[] {
  const urls = parseNodeUrls(option ?? []);
  return urls.length > 0
    ? urls
    : parseNodeUrls(readVariable('XCRON_URL') ?? readVariable('XCRON_SERVER') ?? DEFAULT_URL);
}

export const resolveNamespace = (option: string | null | undefined): string | undefined =>
  option === undefined ? readVariable('XCRON_NAMESPACE') : (option ?? undefined);
