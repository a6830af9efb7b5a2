import { posix } from 'node:path';
import { maskSource } from './source-code.ts';

export const FILE_LINES_MAX = 800;

/** Files that may exceed the line limit, each with the reason. */
export const LONG_FILES: Readonly<Record<string, string>> = {
  'src/client/responses.ts': 'It is generated from the API schemas.',
};

// The markers are split, so that the rule does not match its own source.
const UNFINISHED = new RegExp(`\\b(?:${['TO', 'FIX', 'X'].join('|')})(?:DO|ME|XX)\\b`);
const MACHINE_SPECIFIC_PATH = new RegExp(
  `(?:^|[\\s"'\`(=])/(?:${['work', 'farm', 'tmp', 'home', 'Users'].join('|')})/[\\w.-]`,
);
const REGISTRY = new RegExp(`registry\\.(?:${['npmjs', 'yarnpkg', 'npmmirror'].join('|')})|deb\\.${'debian'}\\.org`);

/** Patterns that no line of any file may contain. */
const FORBIDDEN_IN_ANY_FILE: readonly (readonly [RegExp, string])[] = [
  [UNFINISHED, 'unfinished work is finished or filed, never left in the code'],
  [MACHINE_SPECIFIC_PATH, 'a path of one machine'],
  [REGISTRY, 'a registry host: npm and apt know theirs'],
];

/** Patterns that code may not contain. Comments and strings are ignored. */
const FORBIDDEN_IN_CODE: readonly (readonly [RegExp, string])[] = [
  [/\bas\s+any\b|[:<,|&=]\s*any\b\s*[>,;)|&[=\]}]/, '`any` switches the compiler off'],
  [/(?<![.\w$])(?:const\s+|declare\s+)*enum\s+[A-Z]/, 'an enum is no erasable syntax: `as const` and a union'],
  [/(?<![.\w$])(?:namespace|module)\s+[\w.]+\s*\{/, 'a namespace is no erasable syntax: a module'],
  // An arrow function without `return` does not count, because a caller such as `forEach` would drop its result.
  [
    /(?<!\b(?:await|return) )\bfc\.(?:assert|sample|statistics)\b/,
    'the test would end before its property: put `await` or `return` before the call',
  ],
];

/** Comments must not disable the compiler or the linter. */
const FORBIDDEN_IN_SOURCE: readonly (readonly [RegExp, string])[] = [
  [new RegExp(`@ts-(?:${['ignore', 'nocheck', 'expect-error'].join('|')})`), 'the compiler is not to be silenced'],
  [new RegExp(`biome-ignore${'-all'}`), 'silence one line, with its reason'],
];

const FORBIDDEN_IN_TESTS: readonly (readonly [RegExp, string])[] = [
  [/\b(?:test|it|describe|suite|t)\s*\.\s*(?:skip|only|todo)\b/, 'a test is neither skipped nor alone'],
  [/\b(?:skip|only|todo)\s*:\s*(?:true|!|[a-z])/, 'a test is neither skipped nor alone'],
];

/** This file marks the randomized tests with `only`, so that the `properties` check can run them alone. */
const TEST_SELECTOR = 'test/support/randomized.ts';

/** Programs that measure real time or draw new seeds, and are not tests themselves. */
const MEASURING_TOOLS = /^test\/(?:bench\/|faults\/|sim\/main\.ts$)/;

/** Patterns that make the outcome of a test depend on the speed of the machine. */
const FORBIDDEN_TIMING: readonly (readonly [RegExp, string])[] = [
  [
    /\b(?:cpuUsage|hrtime)\b|\b(?:performance|Date)\.now\(\) - [\w.]+\)? <|\bassert\b.*\bperformance\.now\b/,
    'a test sets no limit on real time: count the work, use virtual time, or measure it in test/bench',
  ],
];

const UNSEEDED_RANDOM = [
  /\bMath\.random\b/,
  'a test has a fixed seed: use createTestRandom in test/support/seeds.ts',
] as const;
const UNSEEDED_PROPERTY = [
  /\bisThorough \?|\bfc\.assert\b|\bfc\.sample\b(?!.*\bseed\b)/,
  'a test has a fixed seed and a thorough run: declare it with randomizedTest in test/support/randomized.ts',
] as const;

export function findForbiddenPatterns(path: string, source: string): string[] {
  const problems: string[] = [];
  const check = (text: string, rules: readonly (readonly [RegExp, string])[]) => {
    text.split('\n').forEach((line, row) => {
      for (const [pattern, reason] of rules) {
        const found = pattern.exec(line);
        if (found) problems.push(`${path}:${row + 1} says ${found[0].trim()}: ${reason}`);
      }
    });
  };
  check(source, FORBIDDEN_IN_ANY_FILE);
  if (!isSource(path)) return problems;
  const code = maskSource(source, 'comments-and-strings');
  check(code, FORBIDDEN_IN_CODE);
  check(source, FORBIDDEN_IN_SOURCE);
  if (!path.startsWith('test/') || (MEASURING_TOOLS.test(path) && !path.endsWith('.test.ts'))) return problems;
  // A check may skip a part whose optional program is missing, and `npm run verify` reports that.
  if (path !== TEST_SELECTOR && !path.startsWith('test/checks/')) check(code, FORBIDDEN_IN_TESTS);
  check(code, [...FORBIDDEN_TIMING, UNSEEDED_RANDOM]);
  if (path !== TEST_SELECTOR && !source.includes("/randomized.ts'")) check(code, [UNSEEDED_PROPERTY]);
  return problems;
}

/** The only files that may remove directories. Each first checks that xcron owns the directory. */
export const DIRECTORY_REMOVERS: readonly string[] = ['ops/tools/remove-own.mjs', 'src/store/temp-dir.ts'];
const REMOVAL = /(?<![.\w$])(?:\w+\.)*rm(?:dir)?(?:Sync)?\s*\(/g;
const REMOVED_BY_SHELL = /\brm['",\s[]+-(?:-recursive|\w*[rR])/;

/**
 * Finds recursive removals outside DIRECTORY_REMOVERS. The code may run as root, where one wrong path can destroy the
 * machine.
 */
export function findRecursiveRemovals(path: string, source: string): string[] {
  if (DIRECTORY_REMOVERS.includes(path) || path.endsWith('.md')) return [];
  const problems: string[] = [];
  const report = (at: number): void => {
    const line = source.slice(0, at).split('\n').length;
    problems.push(
      `${path}:${line} removes a folder: removeOwn in ops/tools/remove-own.mjs does, or withTempDir in src/store`,
    );
  };
  const shell = REMOVED_BY_SHELL.exec(isSource(path) ? maskSource(source, 'comments') : source);
  if (shell !== null) report(shell.index);
  if (!isSource(path)) return problems;
  const code = maskSource(source, 'comments-and-strings');
  for (const { index, 0: call } of code.matchAll(REMOVAL))
    if (/\brecursive\b/.test(argumentsTextOf(code, index + call.length))) report(index);
  return problems;
}

/** Returns the text up to the matching closing parenthesis or bracket. */
function argumentsTextOf(code: string, from: number): string {
  let open = 1;
  let at = from;
  for (; open > 0 && at < code.length; at += 1) {
    if ('(['.includes(code.charAt(at))) open += 1;
    if (')]'.includes(code.charAt(at))) open -= 1;
  }
  return code.slice(from, at);
}

const DESTRUCTURED_ARRAY_LITERAL = /\b(?:const|let) \[[^\]=;]*(?:= [^\]=;]*)*\](?::[^=;]+)? = \[(?!\s*\.\.\.)/g;

/** Finds declarations that are packed into one statement through an array literal. */
export function findPackedDeclarations(path: string, source: string): string[] {
  if (!isSource(path)) return [];
  const code = maskSource(source, 'comments-and-strings');
  return [...code.matchAll(DESTRUCTURED_ARRAY_LITERAL)].flatMap(({ index, 0: head }) => {
    const itemsAt = index + head.length;
    const end = itemsAt + argumentsTextOf(code, itemsAt).length;
    // A literal that is mapped or sorted is data.
    if (!code.startsWith(';', end) && !code.startsWith(' as ', end)) return [];
    return [`${path}:${code.slice(0, index).split('\n').length} packs declarations: write one statement for each`];
  });
}

/** Finds a class without a comment whose options have one. Editors do not show that comment for the class. */
export function findMisplacedClassComments(path: string, source: string): string[] {
  if (!path.startsWith('src/')) return [];
  const uncommentedClasses = source.matchAll(/(?<!\*\/\n)^(?:export )?class (\w+).*?^\}/gms);
  return [...uncommentedClasses].flatMap(([body, name]) => {
    const options = /constructor\([^)]*?(\w+Options)\b/.exec(body)?.[1];
    if (options === undefined) return [];
    const hasComment = new RegExp(`\\*/\\n(?:export )?(?:interface|type) ${options}\\b`).test(source);
    return hasComment ? [`${path}: move the comment of ${options} to class ${name}`] : [];
  });
}

export function checkFileLength(path: string, source: string): string[] {
  const lines = source.split('\n').length - (source.endsWith('\n') ? 1 : 0);
  if (!isSource(path) || lines <= FILE_LINES_MAX || LONG_FILES[path] !== undefined) return [];
  return [`${path} has ${lines} lines: one job a file, at most ${FILE_LINES_MAX} lines, or a reason in LONG_FILES`];
}

/** File names that other tools or languages expect, which are exempt from kebab-case. */
const CONVENTIONAL_NAME =
  /^(?:[A-Z]+(?:\.md)?|Dockerfile|ISSUE_TEMPLATE|Chart\.yaml|_[a-z-]+\.tpl|\.[a-z-]+|[a-z_]+\.py|[a-z][a-z_]*\.go)$/;
const KEBAB = /^[a-z0-9]+(?:[-.][a-z0-9]+)*$/;
const GENERIC_NAME = /^_?(?:utils?|helpers?|misc|common|lib)(?:\.|$)/;
/** This folder only groups the shared layers, which have descriptive names. It may hold no file itself. */
const SHARED_LAYERS_FOLDER = /^(?:src|test)\/lib\/(?=[^/]+\/)/;

export function checkFileName(path: string): string[] {
  const problems: string[] = [];
  for (const name of path.replace(SHARED_LAYERS_FOLDER, '').split('/')) {
    if (!KEBAB.test(name) && !CONVENTIONAL_NAME.test(name)) problems.push(`${path}: "${name}" is not kebab-case`);
    if (GENERIC_NAME.test(name)) problems.push(`${path}: "${name}" names nothing: say what is in it`);
  }
  return problems;
}

export interface LockedPackage {
  readonly version?: string;
  readonly integrity?: string;
  readonly resolved?: string;
  readonly hasInstallScript?: boolean;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly link?: boolean;
}

export function checkLockfile(packages: Readonly<Record<string, LockedPackage>>): string[] {
  const problems: string[] = [];
  for (const [path, locked] of Object.entries(packages)) {
    if (path === '' || locked.link === true) continue;
    // The dependencies of a workspace directory are locked, but the directory itself is not.
    const isPackage = path.includes('node_modules/');
    if (locked.resolved !== undefined) problems.push(`${path}: "resolved" names a host (.npmrc keeps it out)`);
    if (isPackage && locked.integrity === undefined) problems.push(`${path}: is not locked by integrity`);
    if (locked.hasInstallScript === true) problems.push(`${path}: needs an install script, and none are run`);
    for (const name of Object.keys(locked.optionalDependencies ?? {})) {
      const isLocked = `${path}/node_modules/${name}` in packages || `node_modules/${name}` in packages;
      // npm ci rejects such a lockfile (EUSAGE), on this platform or on another.
      if (!isLocked) problems.push(`${path}: ${name} is missing; take a version whose platform packages all exist`);
    }
  }
  return problems;
}

/** Returns the project files that an npm script runs. */
export function filesOfScript(script: string): string[] {
  return script
    .split(/\s+/)
    .filter((word) => /^[\w.][\w./-]*\.(?:ts|mjs|cjs|js|sh)$/.test(word))
    .map(posix.normalize);
}

function isSource(path: string): boolean {
  return /\.(?:ts|tsx|mjs|cjs|js)$/.test(path);
}
