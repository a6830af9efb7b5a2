import assert from 'node:assert/strict';
import { loadConfiguration } from '../../../src/server/config/configuration.ts';
import type { SettingName } from '../../../src/server/config/settings.ts';

/** The configuration sources that a test can provide: flags, environment variables and files. */
export interface ConfigurationSources {
  readonly flags?: Partial<Record<SettingName, string>>;
  readonly environment?: Readonly<Record<string, string>>;
  readonly files?: Readonly<Record<string, string>>;
  readonly config?: string;
}

export function loadFromSources({ flags = {}, environment = {}, files = {}, config }: ConfigurationSources) {
  return loadConfiguration({ flags: { ...flags, config }, environment, readText: (path) => files[path] ?? null });
}

export function loadValidConfiguration(sources: ConfigurationSources) {
  const configuration = loadFromSources(sources);
  assert.ok(configuration.ok, JSON.stringify(configuration));
  return configuration;
}

export function configurationErrors(sources: ConfigurationSources): readonly string[] {
  const configuration = loadFromSources(sources);
  assert.equal(configuration.ok, false, 'the configuration was accepted');
  return configuration.ok ? [] : configuration.problems;
}

export const tomlSource = (text: string): ConfigurationSources => ({ files: { './xcron.toml': text } });
