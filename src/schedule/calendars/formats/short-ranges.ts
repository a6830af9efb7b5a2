import { RANGE_MARK, WEEKDAY } from './date-words.ts';

const MARK = String.raw`\p{Zs}{0,3}${RANGE_MARK}\p{Zs}{0,3}`;
const WEEKDAY_AFTER = `(?: ?[(（]${WEEKDAY}(?:・祝)?[)）])?`;
const WEEKDAY_BEFORE = String.raw`(?:${WEEKDAY}\.?,?\p{Zs})?`;
/** `2027年10月1日至10月7日`, `2027年10月1日(金)～7日(木)` or `2027년 10월 1일부터 7일까지`. `7日間` is a duration. */
const YEAR_FIRST = new RegExp(
  String.raw`(\d{4})[年년] ?(\d\d?)[月월] ?(\d\d?)[日일]${WEEKDAY_AFTER}${MARK}(?:(?:(\d{4})[年년] ?)?(\d\d?)[月월] ?)?(\d\d?)[日일](?![間间目간차]| ?동안)${WEEKDAY_AFTER}(?:まで|까지)?`,
  'giu',
);
/** `Fr, 24.12. - Fr, 31.12.2027`. */
const YEAR_LAST = new RegExp(
  String.raw`(?<![\p{L}\d.])${WEEKDAY_BEFORE}(\d\d?)\.(0?\d|1[0-2])\.(\d{4})?${MARK}${WEEKDAY_BEFORE}(\d\d?)\.(0?\d|1[0-2])\.(\d{4})`,
  'giu',
);
/** A longer range across New Year is more likely to be written backwards. */
const MONTHS_ACROSS_YEARS_MAX = 3;

const countNewYears = (month: string, lastMonth: string): number =>
  Number(Number(lastMonth) + 12 - Number(month) <= MONTHS_ACROSS_YEARS_MAX);

/** Writes both dates of a range in full, where one takes its year or month from the other. */
export const expandShortRanges = (line: string): string =>
  line
    .replace(YEAR_FIRST, (_, ...parts: (string | undefined)[]) => {
      const [year, month = '', day, lastYear, lastMonth = month, lastDay] = parts;
      return `${year}年${month}月${day}日 - ${lastYear ?? Number(year) + countNewYears(month, lastMonth)}年${lastMonth}月${lastDay}日`;
    })
    .replace(YEAR_LAST, (_, ...parts: (string | undefined)[]) => {
      const [day, month = '', year, lastDay, lastMonth = '', lastYear] = parts;
      return `${day}.${month}.${year ?? Number(lastYear) - countNewYears(month, lastMonth)} - ${lastDay}.${lastMonth}.${lastYear}`;
    });
