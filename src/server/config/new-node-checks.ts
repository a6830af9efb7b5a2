import { dirname, isAbsolute, join, resolve } from 'node:path';
import { findClosestName, findPasteArtifact, suggestName } from '../../lib/text/did-you-mean.ts';
import { shellQuote } from '../../lib/text/shell-quote.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { type Configuration, type Environment, KNOWN_VARIABLES, listUnknownVariables } from './configuration.ts';
import { findSecretsProblem } from './secrets-problem.ts';
import { type SettingName, toCliFlag, toEnvVarName } from './settings.ts';

/**
 * Safety checks before a new node is created. An empty data directory becomes a new node without tasks, which is
 * correct on the first start. But it looks like data loss if the user meant another directory that has the tasks, or
 * meant several nodes to form one cluster. Likely mistakes therefore prevent a new node from starting. They never block
 * a node that already has data.
 */

/** The environment and file system access that the checks need. */
interface NewNodeCheckContext {
  readonly environment: Environment;
  readonly workingDirectory: string;
  readonly exists: (directory: string) => boolean;
  readonly holdsNode: (directory: string) => boolean;
}

export function checkNewNode(configuration: Configuration, context: NewNodeCheckContext): readonly string[] {
  const { values, sources, newNodeErrors } = configuration;
  const directory = resolve(context.workingDirectory, values.dataDir);
  if (context.holdsNode(directory)) return [];
  const newNodeNote = `${escapeControlCharacters(directory)} contains no node yet, so a new one without tasks would be created there`;
  const problems = [
    ...newNodeErrors,
    ...findMisspelledVariables(configuration, context.environment).map((typo) => `${typo}; ${newNodeNote}`),
  ];
  const secretsProblem = findSecretsProblem(values, context.environment);
  if (secretsProblem !== undefined) problems.push(secretsProblem);
  const variable = toEnvVarName('dataDir');
  if (context.environment[variable] === '' && sources.dataDir !== toCliFlag('dataDir')) {
    problems.push(`${variable} is set but empty, and ${newNodeNote}. Set it to the directory, or unset it`);
  }
  const mistake = context.exists(directory) ? null : findPathMistake(values.dataDir);
  if (mistake !== null) {
    problems.push(`data_dir = "${escapeControlCharacters(values.dataDir)}" (from ${sources.dataDir}) ${mistake}`);
  } else if (!isAbsolute(values.dataDir)) {
    const other = findNodeInOtherDirectory(configuration, context);
    if (other !== undefined) {
      problems.push(
        `data_dir = "${escapeControlCharacters(values.dataDir)}" resolves to ${escapeControlCharacters(directory)} here, but there is a node in ${escapeControlCharacters(other)}. ` +
          `Give the full path of the one you mean, such as --data-dir ${escapeControlCharacters(shellQuote(other))}`,
      );
    }
  }
  return problems;
}

/**
 * Returns why the path of a nonexistent directory is probably a mistake, or null. An existing directory is always used
 * as given, however unusual its name.
 */
export function findPathMistake(path: string): string | null {
  const stray = findPasteArtifact(path);
  if (stray !== null) {
    return (
      `contains ${stray.description} that is probably not part of the path, and the directory does not exist. ` +
      `Use just ${escapeControlCharacters(stray.cleaned)}, or create the directory if this is its name`
    );
  }
  const needsShellExpansion = /^[~$%]|\$[\w{(]/.test(path);
  return needsShellExpansion
    ? 'is used literally, because only a shell expands ~ and variables. Write the full path'
    : null;
}

/** The settings that determine where a node's tasks are stored, and which nodes share them. */
const IDENTITY_SETTINGS: readonly SettingName[] = ['dataDir', 'peers', 'join', 'natsUrl'];

function findMisspelledVariables({ sources }: Configuration, environment: Environment): readonly string[] {
  const missing = IDENTITY_SETTINGS.filter((name) => sources[name] === 'default').map(toEnvVarName);
  return listUnknownVariables(environment).flatMap((name) => {
    // For a service named xcron, container platforms set variables such as XCRON_PORT and XCRON_SERVICE_HOST.
    if (/_(?:PORT|SERVICE)(?:_|$)/.test(name) || environment[name] === '') return [];
    // The suggestion must be the same as in the warning about unknown variables.
    const suggestion = findClosestName(name, missing) && suggestName(name, KNOWN_VARIABLES);
    return suggestion === undefined
      ? []
      : [`${escapeControlCharacters(name)} is not a setting (did you mean ${suggestion}?)`];
  });
}

/**
 * Searches for an existing node at the same relative path, resolved against the directory of the configuration file and
 * against each parent of the working directory.
 */
function findNodeInOtherDirectory({ values, file }: Configuration, context: NewNodeCheckContext): string | undefined {
  const { workingDirectory, holdsNode } = context;
  const from = file === null ? [] : [dirname(resolve(workingDirectory, file))];
  for (let parent = dirname(workingDirectory); parent !== dirname(parent); parent = dirname(parent)) from.push(parent);
  return from.map((start) => join(start, values.dataDir)).find((other) => holdsNode(other));
}
