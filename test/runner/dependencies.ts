/**
 * The files on which test code depends, read from its source. Paths are relative to the project's root.
 *
 * Tests also start programs, and read fixtures and pages of the manual, so every string that names a file, a folder or
 * a glob counts. A string that only looks like a path selects a test too many, which is harmless.
 */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join, matchesGlob } from 'node:path/posix';
import { maskSource, parseImports } from '../lint/source-code.ts';

const PRODUCT_CODE = /^(?:src|machines)\//;
const TEST_CODE = '{test,ops/tools}/**/*.{ts,tsx,mts,mjs,cjs}';
/** A whole string of the characters of paths, or such a part of a template. The second group is a following `${`. */
const PATH_LITERAL = /(?:['"`]|(?<=\})\/)([\w.*{},/-]+)(?=['"`]|(\$\{))/g;
const FILE_NAME = /\w\.[a-z]+$/;
const RELATIVE_PREFIX = /^(?:\.\.?\/)+/;
/** The caller of this function can read any file. */
const LISTS_ALL_FILES = /(?<!function )\blistProjectFiles\(/;

/** Returns those of these files that exist, and the code outside the product that they load, directly or indirectly. */
export function listImportedFiles(files: readonly string[]): ReadonlySet<string> {
  const reached = new Set(files.filter((file) => existsSync(file)));
  for (const file of reached)
    for (const { specifier, typeOnly } of parseImports(readFileSync(file, 'utf8'))) {
      const imported = join(dirname(file), specifier);
      const isLoaded = specifier.startsWith('.') && !typeOnly;
      if (isLoaded && !PRODUCT_CODE.test(imported) && existsSync(imported)) reached.add(imported);
    }
  return reached;
}

/** Returns these paths, which may have been deleted, and all test code that depends on one of them. */
export function findDependents(paths: readonly string[]): ReadonlySet<string> {
  const code = globSync(TEST_CODE).map(readReferences);
  const dependents = new Set([...paths, ...code.filter(({ scans }) => paths.some(scans)).map(({ file }) => file)]);
  for (const path of dependents) {
    // `join(folder, 'name.ts')` names only the end of a path.
    const endings = path.split('/').map((_, at, names) => names.slice(at).join('/'));
    for (const { file, named } of code) if (endings.some((ending) => named.has(ending))) dependents.add(file);
  }
  return dependents;
}

interface References {
  readonly file: string;
  /** The files that the code names. It may run them, and so depends on all that they depend on. */
  readonly named: ReadonlySet<string>;
  /** Whether this file is in a folder or a glob of the code, which reads it as data. */
  scans(path: string): boolean;
}

function readReferences(file: string): References {
  const source = maskSource(readFileSync(file, 'utf8'), 'comments');
  const named = new Set<string>();
  const folders: string[] = [];
  const globs: string[] = [];
  for (const [, literal = '', placeholder] of source.matchAll(PATH_LITERAL)) {
    // A path starts at the code's own folder, or at one that the code computes, which is usually the root.
    const resolve = (path: string): readonly string[] => [join(dirname(file), path), path.replace(RELATIVE_PREFIX, '')];
    if (placeholder !== undefined) folders.push(...resolve(literal.slice(0, literal.lastIndexOf('/') + 1)));
    else if (literal.includes('*')) globs.push(...(literal.includes('/') ? resolve(literal) : []));
    else if (!FILE_NAME.test(literal)) folders.push(...resolve(literal));
    else named.add(RELATIVE_PREFIX.test(literal) ? join(dirname(file), literal) : literal);
  }
  // A folder that contains the code itself is the start of a longer path, or a plain word such as "test".
  const prefixes = folders.map((folder) => join(folder, '/')).filter((prefix) => !file.startsWith(prefix));
  const listsAllFiles = LISTS_ALL_FILES.test(source);
  return {
    file,
    named,
    scans: (path) =>
      listsAllFiles ||
      prefixes.some((prefix) => path.startsWith(prefix)) ||
      globs.some((glob) => matchesGlob(path, glob)),
  };
}
