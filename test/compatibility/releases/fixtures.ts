/** The archives in `test/fixtures/releases`. Each has data that the program of a release has written. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openSink, type Sink } from '../../harness/sink.ts';
import { waitFor } from '../../harness/wait.ts';
import { ROOT } from '../../support/project-files.ts';

/** The stored tasks call this port. It lies below those that other tests get (`test/harness/ports.ts`). */
const TARGET_PORT = 19_473;

/** An installed release. */
export interface Release {
  /** The path of its CLI. */
  readonly program: string;
  readonly checkout: string;
  readonly entryVersion: number;
  readonly target: Sink;
  /** An empty folder, whose content becomes the archive. */
  readonly folder: string;
}

export interface Fixture<Facts> {
  readonly name: string;
  readonly commit: string;
  /** Makes the release store its data. Resolves to what a test must know about that data. */
  write(release: Release): Promise<Facts>;
}

export interface Manifest<Facts> {
  readonly stoppedAtMs: number;
  readonly facts: Facts;
}

export const archiveOf = ({ name }: Pick<Fixture<unknown>, 'name'>): string =>
  join(ROOT, 'test/fixtures/releases', `${name}.tgz`);

const MANIFEST = 'manifest.json';

export function pack<Facts>(fixture: Fixture<Facts>, folder: string, manifest: Manifest<Facts>): void {
  writeFileSync(join(folder, MANIFEST), JSON.stringify(manifest));
  const ownerFlags = ['--owner=0', '--group=0', '--numeric-owner'];
  execFileSync('tar', ['-czf', archiveOf(fixture), ...ownerFlags, '-C', folder, '.']);
}

export function unpack<Facts>(fixture: Fixture<Facts>, folder: string): Manifest<Facts> {
  assert.ok(existsSync(archiveOf(fixture)), `${fixture.name} has no fixture: run "npm run keep-releases"`);
  execFileSync('tar', ['-xzf', archiveOf(fixture), '-C', folder]);
  return JSON.parse(readFileSync(join(folder, MANIFEST), 'utf8'));
}

/** Starts the target of the stored tasks. The tests of another checkout may hold its port for a while. */
export function openTarget(): Promise<Sink> {
  const respond = ({ path }: { readonly path: string }) => ({
    status: path === '/fail' ? 500 : 200,
    delayMs: path === '/slow' ? 3_000 : 0,
  });
  return waitFor(
    () => openSink(respond, '127.0.0.1', TARGET_PORT).catch(() => null),
    () => `port ${TARGET_PORT} is in use`,
  );
}
