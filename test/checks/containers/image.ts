import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { ROOT } from '../../support/project-files.ts';
import { cleanEnvironment } from '../clean-environment.ts';
import { isInBuildContext } from './build-context.ts';

const STEP_TIMEOUT_MS = 600_000;

/** The command and environment of a container of the image. */
export interface Image {
  readonly command: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
}

/**
 * Emulates the build of ops/Dockerfile, with a folder as the image root. The last stage is only parsed, because it just
 * copies files, creates links and sets values.
 */
export function emulateDockerBuild(folder: string): Image {
  const instructions = readFileSync(join(ROOT, 'ops', 'Dockerfile'), 'utf8')
    .replace(/\\\n/g, ' ')
    .split('\n')
    .flatMap((line) => {
      const [, name, rest] = /^([A-Z]+) (.*)$/.exec(line) ?? [];
      return name === undefined || rest === undefined ? [] : [{ name, rest }];
    });
  const relocate = (text: string): string => text.replace(/(?<![\w.])\/(?=(?:opt|source|var)\b)/g, `${folder}/`);
  mkdirSync(join(folder, 'opt'));
  let directory = folder;
  const lastStage = instructions.findLastIndex(({ name }) => name === 'FROM');
  for (const { name, rest } of instructions.slice(0, lastStage)) {
    if (name === 'WORKDIR') {
      directory = relocate(rest);
      mkdirSync(directory);
    } else if (name === 'COPY') {
      for (const path of rest.split(' ').slice(0, -1)) copy(path, directory);
    } else if (name === 'RUN') {
      run(relocate(rest), directory);
    } else assert.equal(name, 'FROM', `this check does not know ${name}`);
  }
  const argumentOf = (name: string): string => instructions.findLast((one) => one.name === name)?.rest ?? '';
  const [node, ...args]: readonly string[] = JSON.parse(argumentOf('ENTRYPOINT'));
  assert.equal(node, 'node');
  return {
    command: [process.execPath, ...args.map(relocate), ...JSON.parse(argumentOf('CMD'))],
    environment: Object.fromEntries(
      argumentOf('ENV')
        .split(' ')
        .map((one) => relocate(one).split('=') as [string, string]),
    ),
  };
}

/** Copies a path as Docker would, skipping the files in .dockerignore. */
function copy(path: string, to: string): void {
  cpSync(join(ROOT, path), join(to, path), {
    recursive: true,
    filter: (from) => isInBuildContext(relative(ROOT, from)),
  });
}

function run(command: string, cwd: string): void {
  const env = { ...cleanEnvironment(), npm_config_prefer_offline: 'true' };
  const { status, stdout, stderr } = spawnSync('sh', ['-c', command], {
    cwd,
    env,
    encoding: 'utf8',
    timeout: STEP_TIMEOUT_MS,
  });
  assert.equal(status, 0, `${command}\n${stdout}${stderr}`);
}
