import {
  AT_MOST_ONCE,
  convertRandomDelay,
  drop,
  JITTER_MAX,
  NO_CATCH_UP,
  NO_TIME_LIMIT,
  type SettingTable,
} from './setting-table.ts';

/** Source: crontab(5) and cron(8) of cronie, Debian and OpenBSD. Catching up is left to anacron(8). */
export const CRONTAB_SETTINGS: SettingTable = {
  settings: [
    { scope: '', names: ['CRON_TZ'], handling: 'mapped', effect: '`timezone` of the lines below it' },
    {
      ...{ scope: '', names: ['RANDOM_DELAY'], handling: 'approximated' },
      effect: `\`jitter\`, up to ${JITTER_MAX}. Every run of a task has the same delay`,
      convert: (minutes) =>
        typeof minutes === 'number' ? convertRandomDelay(minutes * 60_000) : drop('it is not a number of minutes'),
    },
    { scope: '', names: ['%'], handling: 'mapped', effect: 'the text after it is sent as `stdin`' },
    {
      ...{ scope: '', names: ['-s'], handling: 'mapped', effect: '`overlap: skip`' },
      convert: () => ({ fields: { overlap: 'skip' } }),
    },
    { scope: '', names: ['-n', '-q'], ...drop('xcron sends no mail, and records every run') },
    { scope: '', names: ['MAILTO', 'MAILFROM'], ...drop('xcron sends no mail; use `on_failure` for notifications') },
    { scope: '', names: ['TZ'], ...drop('it does not affect fire times; use CRON_TZ= for that') },
    { scope: '', names: ['*'], ...drop('xcron does not run the command') },
  ],
  defaults: [
    NO_TIME_LIMIT,
    { name: 'No retry', unless: 'delivery', ...AT_MOST_ONCE },
    NO_CATCH_UP,
    { name: 'Runs may overlap', unless: 'overlap', handling: 'mapped', effect: '`overlap: allow`' },
  ],
};
