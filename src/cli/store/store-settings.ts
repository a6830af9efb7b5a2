import { existsSync } from 'node:fs';
import { loadSettings } from '../../server/config/configuration.ts';
import { readSmallTextFile } from '../../server/config/read-text-file.ts';
import type { SettingName, SettingValues } from '../../server/config/settings.ts';
import type { CommandContext } from '../action.ts';

/** The `store` commands read the same settings as `xcron serve`. Otherwise they would work on another directory. */

/** `Switch` names the options without a value that a command adds. */
export type StoreFlags<Switch extends string = never> = Readonly<
  Partial<Record<'dataDir' | 'config', string> & Record<Switch, true>>
>;

/** Returns the settings that are given, or null after printing what is wrong with them. */
export function readStoreSettings<Name extends SettingName>(
  flags: StoreFlags,
  names: readonly Name[],
  { terminal, environment }: CommandContext,
): Partial<Pick<SettingValues, Name>> | null {
  const given = Object.fromEntries(Object.entries(flags).filter(([, value]) => value !== ''));
  // runuser keeps root's working directory, in which the node's user cannot even look for the default file.
  const readsFile = Boolean(flags.config || environment.XCRON_CONFIG) || existsSync('xcron.toml');
  const input = { flags: given, environment, readText: readSmallTextFile };
  const loaded = loadSettings({ ...input, readsFile }, names);
  if (loaded.ok) return loaded.value;
  // A broken file that no flag names must not prevent a restore into a directory that is named directly.
  const withoutFile = flags.dataDir && !flags.config ? loadSettings({ ...input, readsFile: false }, names) : null;
  if (withoutFile?.ok) {
    terminal.err(`xcron: warning: the configuration file is ignored: ${loaded.error[0]}`);
    return withoutFile.value;
  }
  for (const problem of loaded.error) terminal.err(`xcron: ${problem}`);
  return null;
}
