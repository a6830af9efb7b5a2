import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { appendFileSync, cpSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { captureChildOutput } from '../../harness/node-process.ts';
import { reservePort } from '../../harness/ports.ts';
import { listProjectFiles, ROOT, readProjectFile } from '../../support/project-files.ts';

/** A copy of the project whose image, containers, volumes and ports cannot be those of a developer's own xcron. */
export interface DockerProject {
  /** A temporary folder, which stands in for the home directory. */
  readonly home: string;
  readonly root: string;
  /** Replaces `xcron` in the names of Docker's objects. */
  readonly name: string;
  /** Replaces the names and ports in a text of the manual. */
  readonly localize: (text: string) => string;
  /** Runs a localized script in a folder of the copy, and returns its output. */
  readonly run: (folder: string, script: string, exitCode?: number) => Promise<string>;
}

const OBJECT_NAME = /(?<=(?:name:|image:|--name|--volume|-t|:8000) )xcron\b|\bxcron(?=_n\d|-single_)/g;

export async function copyDockerProject(): Promise<DockerProject> {
  const home = mkdtempSync(join(tmpdir(), 'xcron-docker-'));
  const root = join(home, 'clone');
  const name = `check${randomBytes(4).toString('hex')}`;
  const ports = await Promise.all([0, 1, 2, 3].map(() => reservePort()));
  const localize = (text: string): string =>
    text
      .replace(OBJECT_NAME, name)
      .replace(/127\.0\.0\.1:800([0-3])/g, (_, at) => `127.0.0.1:${ports[at]}`)
      .replaceAll('~/', `${home}/`);
  // A developer's .env could name a real bucket or alert channel.
  for (const path of listProjectFiles().filter((one) => !/^test\/|\.env$/.test(one)))
    cpSync(join(ROOT, path), join(root, path));
  for (const path of ['ops/docker/compose.yaml', 'ops/compose/compose.yaml']) {
    const text = localize(readProjectFile(path));
    assert.match(text, new RegExp(`^name: ${name}`, 'm'));
    writeFileSync(join(root, path), text);
  }
  // These files then do not invalidate the cached package.
  appendFileSync(join(root, '.dockerignore'), '.dockerignore\nops/Dockerfile\nops/*/compose.yaml\n');
  const env = Object.fromEntries(Object.entries(process.env).filter(([key]) => !/^(?:XCRON|COMPOSE)_/.test(key)));

  async function run(folder: string, script: string, exitCode = 0): Promise<string> {
    const source = localize(script);
    for (const [, volumes] of source.matchAll(/volume rm (.*)/g))
      for (const volume of volumes.split(' ')) assert.ok(volume.startsWith(name), `${volume} is not this test's`);
    const shell = captureChildOutput(
      spawn('bash', ['--norc', '-euc', source], { cwd: join(root, folder), env, stdio: ['ignore', 'pipe', 'pipe'] }),
    );
    assert.equal(await shell.ended, exitCode, `${source}\n${shell.output()}`);
    return shell.output();
  }
  return { home, root, name, localize, run };
}
