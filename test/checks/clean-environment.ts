import { delimiter, dirname } from 'node:path';

/** The variables that a machine may need to reach a package registry. */
const REGISTRY_VARIABLES = /^(?:npm_config_(?:registry|cache|cafile|(?:https?_)?proxy|noproxy)|NODE_EXTRA_CA_CERTS)$/i;
/** The variables that npm, Node.js and the launcher set for their child processes. */
const TOOLING_VARIABLES = /^(?:npm_|NODE_|XCRON_)/i;

/**
 * Returns the environment of a fresh install, without this checkout's variables. In PATH, the running Node.js precedes
 * the inherited entries.
 */
export function cleanEnvironment(folders: readonly string[] = []): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(
    ([name]) => REGISTRY_VARIABLES.test(name) || !TOOLING_VARIABLES.test(name),
  );
  const searched = [...folders, dirname(process.execPath), process.env.PATH];
  return { ...Object.fromEntries(inherited), PATH: searched.join(delimiter) };
}
