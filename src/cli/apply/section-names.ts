import { type ExportedStateKindName, STATE_KINDS } from '../../tasks/state-kinds.ts';

export type OperationSectionName = 'limits' | 'targets' | 'health_checks' | 'quotas' | 'retention';
type SettingSectionName = OperationSectionName | 'calendars';
type SectionName = SettingSectionName | 'tasks';

/** The top-level fields of an installation file that hold each exported kind of state. */
export const SECTIONS_BY_KIND: Readonly<Record<ExportedStateKindName, readonly [SectionName, ...SectionName[]]>> = {
  tasks: ['tasks'],
  calendars: ['calendars'],
  limits: ['limits'],
  targets: ['targets', 'health_checks'],
  quotas: ['quotas'],
  retention: ['retention'],
};

/** The sections other than `tasks`, in the order in which they are exported and applied. */
export const SETTING_SECTIONS: readonly SettingSectionName[] = STATE_KINDS.filter(({ isExported }) => isExported)
  .flatMap(({ name }) => SECTIONS_BY_KIND[name as ExportedStateKindName])
  .filter((section) => section !== 'tasks');
