/** The names that other tools have for `after`, without separators. */
const AFTER_SYNONYMS = ['dependson', 'dependencies', 'needs', 'requires', 'upstream'];

export const isAfterSynonym = (name: string): boolean =>
  AFTER_SYNONYMS.includes(name.toLowerCase().replace(/[\s_-]/g, ''));
