import { loadConfiguration } from '../../src/server/config/configuration.ts';

/**
 * Returns the configuration errors and warnings of a node that starts with these environment variables. An unknown
 * variable causes a warning.
 */
export function validateEnvironment(environment: Readonly<Record<string, string>>): readonly string[] {
  const configuration = loadConfiguration({ flags: {}, environment, readText: () => null });
  return [...configuration.warnings, ...(configuration.ok ? [] : configuration.problems)];
}
