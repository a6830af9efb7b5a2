export function daysInMonth(year: number, month: number): number {
  if (month === 2) return isLeapYear(year) ? 29 : 28;
  return month === 4 || month === 6 || month === 9 || month === 11 ? 30 : 31;
}

function isLeapYear(year: number): boolean {
  return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0);
}

/** The number of days that this month has in a leap year. */
export function maxDaysInMonth(month: number): number {
  const leapYear = 2000;
  return daysInMonth(leapYear, month);
}
