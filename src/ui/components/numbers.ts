/** Formats a number with its noun, such as "1 line" or "1,234 lines". The noun may be followed by a verb. */
export const pluralize = (number: number, singular: string, plural: string): string =>
  `${number.toLocaleString('en')} ${number === 1 ? singular : plural}`;

const plain = new Intl.NumberFormat('en', { maximumFractionDigits: 1 });
const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 });

export const formatCount = (value: number): string => (value < 10_000 ? plain.format(value) : compact.format(value));

export function formatMilliseconds(value: number): string {
  if (value < 1_000) return `${plain.format(Math.round(value))} ms`;
  if (value < 60_000) return `${plain.format(value / 1_000)} s`;
  return `${plain.format(value / 60_000)} min`;
}
