import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { fileURLToPath } from 'node:url';
import { applyPatch, type Mutant } from './mutant.ts';

/** Makes this process load the mutant's patched sources from now on. Modules that are already loaded are unaffected. */
export function installMutant({ patches }: Mutant): void {
  const root = new URL('../../', import.meta.url);
  const sources = new Map<string, string>();
  for (const patch of patches) {
    const url = new URL(patch.file, root).href;
    sources.set(url, applyPatch(sources.get(url) ?? readFileSync(fileURLToPath(url), 'utf8'), patch));
  }
  registerHooks({
    load(url, context, nextLoad) {
      const source = sources.get(url);
      return source === undefined
        ? nextLoad(url, context)
        : { format: 'module-typescript', source, shortCircuit: true };
    },
  });
}
