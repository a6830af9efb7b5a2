import { readProjectFile } from '../../support/project-files.ts';

const rules = readProjectFile('.dockerignore')
  .split('\n')
  .filter((line) => line !== '' && !line.startsWith('#'))
  .map((line) => ({
    isException: line.startsWith('!'),
    pattern: new RegExp(
      `^${line
        .replace(/^!/, '')
        .replaceAll('.', '\\.')
        .replace('**/', '(?:.*/)?')
        .replace(/(?<!\?:\.)\*/g, '[^/]*')}(?:/|$)`,
    ),
  }));

/** The last rule that matches a path or one of its parents decides (docs.docker.com/build/concepts/context/#negating-matches). */
export const isInBuildContext = (path: string): boolean =>
  path === '' || (rules.findLast(({ pattern }) => pattern.test(path))?.isException ?? true);
