import { ok, type Result, refused } from '../../../src/lib/base/result.ts';

/** Computes the file changes of a release. The module is pure, so that a test can run it on the real files. */
export interface ReleasePlan {
  /** The new text of each changed file, by its path. */
  readonly files: ReadonlyMap<string, string>;
  /** The release notes: the changelog entries of this version. */
  readonly notes: string;
}

const CHANGELOG = 'CHANGELOG.md';
const UPGRADES = 'docs/upgrades.md';
const UNRELEASED = '## Unreleased';
/** The files that contain the current version, each with a pattern for the text before it. */
const VERSION_LOCATIONS: readonly (readonly [path: string, before: RegExp])[] = [
  ['package.json', /^ {2}"version": "/gm],
  // The second match is the project's own entry in the package list.
  ['package-lock.json', /^ {2}"version": "|^ {4}"": \{\n {6}"name": "[^"]*",\n {6}"version": "/gm],
  ['clients/python/pyproject.toml', /^version = "/gm],
  // Users may copy these two SDKs into their projects, where no manifest has the version.
  ['clients/python/xcron/__init__.py', /^__version__ = "/gm],
  ['clients/go/version.go', /^const Version = "/gm],
  ['README.md', /^The current version is /gm],
  ['docs/install.md', /^VERSION=/gm],
  [UPGRADES, /^VERSION=/gm],
  ['ops/kubernetes/xcron.yaml', /^ *image: xcron:/gm],
  ['ops/helm/xcron/Chart.yaml', /^(?:version|appVersion): /gm],
];
const VERSION = /^\d+\.\d+\.\d+(?:-[0-9a-z]+(?:[.-][0-9a-z]+)*)?$/;

export function planRelease(version: string, day: string, read: (path: string) => string): Result<ReleasePlan, string> {
  if (!VERSION.test(version)) return refused(`"${version}" is not a version: write it like 1.2.3 or 1.2.3-rc.1`);
  const changelog = read(CHANGELOG);
  if (changelog.includes(`\n## ${version} `)) return refused(`${CHANGELOG} already has the version ${version}`);
  const [before = '', after = ''] = changelog.split(`${UNRELEASED}\n`);
  const next = after.search(/^## /m);
  const notes = (next === -1 ? after : after.slice(0, next)).trim();
  if (notes === '') return refused(`${CHANGELOG} has nothing under "${UNRELEASED}"`);
  // The release commit would fail test/compatibility/version.test.ts, but only after it was published.
  if (!read(UPGRADES).includes(`\n| ${version} |`)) return refused(`add ${version} to the table in ${UPGRADES}`);
  const earlier = next === -1 ? '' : `\n${after.slice(next)}`;
  const files = new Map([[CHANGELOG, `${before}${UNRELEASED}\n\n## ${version} - ${day}\n\n${notes}\n${earlier}`]]);
  const { version: current } = JSON.parse(read('package.json'));
  for (const [path, prefix] of VERSION_LOCATIONS) {
    const text = read(path);
    const changed = text.replace(
      new RegExp(`(${prefix.source})${current.replaceAll('.', '\\.')}`, 'gm'),
      `$1${version}`,
    );
    if (changed === text && current !== version) return refused(`${path} does not name the version ${current}`);
    files.set(path, changed);
  }
  return ok({ files, notes: `${notes}\n` });
}
