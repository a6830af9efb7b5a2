import { existsSync } from 'node:fs';
import { loadSettings } from '../../server/config/configuration.ts';
import { readSmallTextFile } from '../../server/config/read-text-file.ts';
import { SETTINGS, type SettingName, type SettingValues } from '../../server/config/settings.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import type { Terminal } from '../terminal.ts';

/** The `store` commands read the same settings as `xcron serve`. Otherwise they would work on another directory. */

export interface StoreFlags {
  readonly dataDir?: string;
  readonly config?: string;
}

export type StoreAction = (dataDir: string, terminal: Terminal) => Promise<ExitCode>;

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

export async function withDataDir(flags: StoreFlags, context: CommandContext, action: StoreAction): Promise<ExitCode> {
  // A broken configuration file must not prevent the repair of a directory that is named directly.
  if (flags.dataDir) return action(flags.dataDir, context.terminal);
  const settings = readStoreSettings(flags, ['dataDir'], context);
  return settings === null ? EXIT_CODES.usage : action(settings.dataDir ?? SETTINGS.dataDir.fallback, context.terminal);
}
