import { isBuiltin } from 'node:module';
import { posix } from 'node:path';
import {
  CLOCK_FILE,
  IMPORT_EXCEPTIONS,
  LAYER_RULES,
  layerOf,
  PURE_LAYERS,
  SHARED_LAYERS,
  SUBMODULE_RULES,
  submoduleOf,
} from './layers.ts';
import { maskSource, parseImports } from './source-code.ts';

const OLD_ENTRIES_FOLDER = 'src/tasks/log/old-entries/';
const OLD_ENTRY_READERS = [OLD_ENTRIES_FOLDER, 'src/tasks/evolve/', 'src/tasks/log/entry-codec.ts'];

/** Source texts, keyed by their path from the project root. */
export type SourcesByPath = ReadonlyMap<string, string>;

/** Returns one message for each import that the layering table in layers.ts forbids. */
export function findForbiddenImports(sources: SourcesByPath, used: Set<string> = new Set()): string[] {
  const problems: string[] = [];
  for (const [path, source] of sources) {
    for (const { specifier, typeOnly, line } of parseImports(source)) {
      const target = specifier.startsWith('.') ? posix.join(posix.dirname(path), specifier) : specifier;
      const exception = [path, `${posix.dirname(path)}/*`]
        .map((from) => `${from} → ${target}`)
        .find((key) => key in IMPORT_EXCEPTIONS);
      const reason = specifier.startsWith('.')
        ? checkFileImport(path, target, typeOnly)
        : checkPackageImport(path, specifier);
      if (reason === undefined) continue;
      if (exception !== undefined) used.add(exception);
      else problems.push(`${path}:${line} imports ${typeOnly ? 'types of ' : ''}${target}: ${reason}`);
    }
  }
  return problems;
}

function checkFileImport(path: string, target: string, typeOnly: boolean): string | undefined {
  const layer = layerOf(path);
  const targetLayer = layerOf(target);
  if (target.startsWith(OLD_ENTRIES_FOLDER) && !OLD_ENTRY_READERS.some((reader) => path.startsWith(reader)))
    return 'only evolve and the codec know the rules of old entries';
  if (targetLayer !== undefined && SHARED_LAYERS.includes(targetLayer)) {
    const seesClock = target === CLOCK_FILE && !typeOnly && layer !== undefined && PURE_LAYERS.includes(layer);
    return seesClock ? 'pure layers see no clock: import its type' : undefined;
  }
  if (layer === undefined) return 'every source file belongs to a layer';
  const rule = LAYER_RULES[layer];
  if (rule === undefined) return `"${layer}" is not a known layer`;
  if (targetLayer === undefined) return 'production code imports production code only';
  if (targetLayer === layer) return checkSubmoduleImport(layer, submoduleOf(path), submoduleOf(target), typeOnly);
  if (rule.values.includes(targetLayer)) return undefined;
  if (!rule.types.includes(targetLayer)) return `${layer} may not know ${targetLayer}`;
  return typeOnly ? undefined : `${layer} may import types of ${targetLayer} only`;
}

function checkSubmoduleImport(
  layer: string,
  submodule: string | undefined,
  target: string | undefined,
  typeOnly: boolean,
): string | undefined {
  if (submodule === undefined || target === undefined || submodule === target || typeOnly) return undefined;
  const allowed = SUBMODULE_RULES[layer]?.[submodule] ?? [];
  return allowed.includes(target) ? undefined : `${layer}/${submodule} may import types of ${layer}/${target} only`;
}

function checkPackageImport(path: string, specifier: string): string | undefined {
  const layer = layerOf(path);
  const rule = layer === undefined ? undefined : LAYER_RULES[layer];
  const packages = rule?.packages ?? [];
  if (packages === 'any') return undefined;
  if (isBuiltin(specifier) && !packages.includes(specifier)) return `${layer ?? 'a shared file'} does no I/O`;
  if (isBuiltin(specifier)) return undefined;
  const name = specifier
    .split('/')
    .slice(0, specifier.startsWith('@') ? 2 : 1)
    .join('/');
  return packages.includes(name)
    ? undefined
    : `of packages, ${layer ?? 'a shared file'} may import ${packages.join(', ') || 'none'}`;
}

/**
 * Calls that a pure layer must not make, and the impurity that each introduces. `new Date(x)` is allowed, because with
 * an argument it is deterministic.
 */
const IMPURE_PATTERNS: readonly (readonly [RegExp, string])[] = [
  [/\bDate\s*\.\s*now\b/g, 'a clock'],
  [/\bnew\s+Date\s*(?:\(\s*\)|(?!\s*\())/g, 'a clock'],
  [/(?<!\bnew\s+)(?<![\w$.])Date\s*\(/g, 'a clock'],
  [/(?<![\w$.])performance\s*\./g, 'a clock'],
  [/(?<![\w$.])Temporal\s*\./g, 'a clock'],
  [/\b(?:setTimeout|setInterval|setImmediate|queueMicrotask)\b/g, 'a timer'],
  [/\bMath\s*\.\s*random\b/g, 'randomness'],
  [/(?<![\w$.])crypto\s*\./g, 'randomness'],
  [/(?<![\w$.])process\s*\./g, 'the process'],
  [/(?<![\w$.])(?:fetch|console|globalThis|navigator)\b(?!\s*[:?])/g, 'the world'],
  [/\bimport\s*\.\s*meta\b/g, 'the world'],
  [/(?<![\w$.])Intl\s*\./g, 'a locale or tz data'],
  [/\.\s*(?:toLocale\w*|localeCompare)\b/g, 'a locale or tz data'],
  [/\.\s*(?:get|set)(?:FullYear|Month|Date|Day|Hours|Minutes|Seconds|Milliseconds)\s*\(/g, 'the zone of this machine'],
  [/\.\s*getTimezoneOffset\s*\(/g, 'the zone of this machine'],
];

/** The schedule layer needs time zones. They are only used once per due time, on the leader (I3). */
const ALLOWED_IMPURITY: Readonly<Record<string, string>> = { schedule: 'a locale or tz data' };

export function findImpureCalls(sources: SourcesByPath): string[] {
  const problems: string[] = [];
  for (const [path, source] of sources) {
    const layer = layerOf(path);
    if (layer === undefined || !PURE_LAYERS.includes(layer)) continue;
    const code = maskSource(source, 'comments-and-strings');
    for (const [pattern, impurity] of IMPURE_PATTERNS) {
      if (ALLOWED_IMPURITY[layer] === impurity) continue;
      for (const match of code.matchAll(pattern)) {
        const line = code.slice(0, match.index).split('\n').length;
        problems.push(`${path}:${line} uses ${match[0].trim()}: ${layer} is pure, and this lets in ${impurity} (I9)`);
      }
    }
  }
  return problems;
}

/**
 * Reports each import cycle once. Type imports count too, because files that need each other's types belong together.
 * `groupOf` merges files into one vertex, such as their layer. `IMPORT_EXCEPTIONS` cannot allow a cycle.
 */
export function findImportCycles(
  sources: SourcesByPath,
  groupOf: (path: string) => string | undefined = (path) => path,
): string[] {
  const edges = new Map<string, Set<string>>();
  for (const [path, source] of sources) {
    const from = groupOf(path);
    if (from === undefined) continue;
    for (const { specifier } of parseImports(source)) {
      const to = specifier.startsWith('.') ? groupOf(posix.join(posix.dirname(path), specifier)) : undefined;
      if (to !== undefined && to !== from) edges.set(from, (edges.get(from) ?? new Set<string>()).add(to));
    }
  }
  const cycles: string[] = [];
  const done = new Set<string>();
  const visit = (path: string, trail: readonly string[]) => {
    const start = trail.indexOf(path);
    if (start >= 0) cycles.push([...trail.slice(start), path].join(' → '));
    if (start >= 0 || done.has(path)) return;
    for (const target of edges.get(path) ?? []) visit(target, [...trail, path]);
    done.add(path);
  };
  for (const path of edges.keys()) visit(path, []);
  return cycles;
}

export function findFilesOutsideLayers(paths: Iterable<string>): string[] {
  return [...paths].filter((path) => {
    const layer = layerOf(path);
    if (layer === undefined) return true;
    const submodule = submoduleOf(path);
    return (
      LAYER_RULES[layer] === undefined || (submodule !== undefined && SUBMODULE_RULES[layer]?.[submodule] === undefined)
    );
  });
}
