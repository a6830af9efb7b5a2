/**
 * npm run release -- VERSION [--image NAME] [--publish]
 *
 * Runs the checks that CI leaves out. Then builds the packages, the image (given a Docker engine and an image name),
 * their checksums and the release notes in dist/release. Without --publish, this is a dry run that leaves the project's
 * files unchanged. With it, the version is committed and tagged, and everything is published.
 */
import { spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { copyFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { removeOwn } from '../remove-own.mjs';
import { ROOT } from './project-files.ts';
import { getTarballNames } from './published-manifest.ts';
import { planRelease } from './release-files.ts';

const OUTPUT_DIR = join('dist', 'release');
const EXIT_USAGE = 2;
const USAGE = 'usage: npm run release -- VERSION [--image NAME] [--publish]';

type Command = readonly [program: string, ...args: string[]];

const run = ([program, ...args]: Command): boolean =>
  spawnSync(program, args, { cwd: ROOT, stdio: 'inherit' }).status === 0;
const capture = ([program, ...args]: Command): string | null => {
  const { status, stdout } = spawnSync(program, args, { cwd: ROOT, encoding: 'utf8' });
  return status === 0 ? stdout.trim() : null;
};
const formatCommand = (command: Command): string =>
  command.map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word}'`)).join(' ');

process.exitCode = main();

function main(): number {
  const options = readArguments();
  if (options === null) return fail(USAGE, EXIT_USAGE);
  const { version, image, publish } = options;
  const release = planRelease(version, new Date().toISOString().slice(0, 10), (path) =>
    readFileSync(join(ROOT, path), 'utf8'),
  );
  if (!release.ok) return fail(release.error, EXIT_USAGE);
  // Uncommitted changes would be in the package, but not in the repository.
  if (capture(['git', 'status', '--porcelain']) !== '') return fail('commit your changes first');
  const tag = `v${version}`;
  if (capture(['git', 'tag', '--list', tag]) !== '') return fail(`there is a tag ${tag} already`);
  if (!run([process.execPath, 'test/verify/main.ts', '--set', 'release']))
    return fail('a release needs all checks of the set "release" to pass');

  const { files, notes } = release.value;
  const before = [...files.keys()].map((path) => [path, readFileSync(join(ROOT, path), 'utf8')] as const);
  const write = (texts: Iterable<readonly [string, string]>): void => {
    for (const [path, text] of texts) writeFileSync(join(ROOT, path), text);
  };
  const imageName = image === undefined ? null : `${image}:${version}`;
  let isBuilt = false;
  try {
    write(files);
    isBuilt = buildArtifacts(version, notes, imageName);
  } finally {
    if (!publish || !isBuilt) write(before);
  }
  if (!isBuilt) return fail('nothing was published');
  console.log(`\nmade in ${OUTPUT_DIR}:`);
  for (const name of readdirSync(join(ROOT, OUTPUT_DIR))) console.log(`  ${name}`);

  const steps: readonly Command[] = [
    ['git', 'commit', '--quiet', '--all', '--message', `Release ${version}`],
    ['git', 'tag', '--annotate', tag, '--cleanup', 'verbatim', '--file', join(OUTPUT_DIR, 'notes.md')],
    ...Object.values(getTarballNames(version)).map(
      (tarball): Command => ['npm', 'publish', join(OUTPUT_DIR, tarball), '--access', 'public'],
    ),
    ...(imageName === null ? [] : [['docker', 'push', imageName] as const]),
    ['git', 'push', '--follow-tags'],
  ];
  if (!publish) {
    console.log('\nNothing was published. With --publish, these commands follow:');
    for (const step of steps) console.log(`  ${formatCommand(step)}`);
    return 0;
  }
  for (const [at, step] of steps.entries()) {
    console.log(`\n${formatCommand(step)}`);
    if (run(step)) continue;
    console.error('\nxcron: this failed. Fix the cause, then run the remaining commands:');
    for (const remaining of steps.slice(at)) console.error(`  ${formatCommand(remaining)}`);
    return 1;
  }
  return 0;
}

function readArguments(): { version: string; image: string | undefined; publish: boolean } | null {
  try {
    const options = { image: { type: 'string' }, publish: { type: 'boolean', default: false } } as const;
    const { values, positionals } = parseArgs({ options, allowPositionals: true });
    const [version, ...more] = positionals;
    return version === undefined || more.length > 0 ? null : { version, image: values.image, publish: values.publish };
  } catch {
    return null;
  }
}

function buildArtifacts(version: string, notes: string, imageName: string | null): boolean {
  const folder = join(ROOT, OUTPUT_DIR);
  removeOwn(folder);
  if (!run([process.execPath, 'ops/tools/package/main.ts'])) return false;
  mkdirSync(folder, { recursive: true });
  const artifacts = Object.values(getTarballNames(version));
  for (const tarball of artifacts) copyFileSync(join(ROOT, 'dist', tarball), join(folder, tarball));
  writeFileSync(join(folder, 'notes.md'), notes);
  if (imageName !== null) {
    const archive = `xcron-${version}-image.tar`;
    if (!run(['docker', 'build', '--file', 'ops/Dockerfile', '--tag', imageName, '.'])) return false;
    if (!run(['docker', 'save', '--output', join(OUTPUT_DIR, archive), imageName])) return false;
    artifacts.push(archive);
  }
  // The format that `sha256sum --check SHA256SUMS` reads.
  const sums = artifacts.map((name) => `${hash('sha256', readFileSync(join(folder, name)), 'hex')}  ${name}\n`);
  writeFileSync(join(folder, 'SHA256SUMS'), sums.join(''));
  return true;
}

function fail(message: string, code = 1): number {
  console.error(`xcron: ${message}`);
  return code;
}
