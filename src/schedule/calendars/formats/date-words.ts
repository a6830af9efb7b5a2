/** Patterns for the words around the numbers of a date. */

export const ENGLISH_WEEKDAY = '(?:mon|tues?|wed(?:nes)?|thu(?:rs?)?|fri|sat(?:ur)?|sun)(?:day)?';
export const WEEKDAY = `(?:${ENGLISH_WEEKDAY}|(?:mon|diens|donners|frei|sams|sonn)tag|mittwoch|mo|di|mi|do|fr|sa|so|(?:星期|周|週)[一二三四五六日天]|[月火水木金土日](?:曜日?)?|[월화수목금토일](?:요일)?)`;
export const RANGE_MARK = String.raw`(?:--?|[~～〜－至到]|から|부터|\b(?:to|till?|until|through|thru|bis(?: zum)?)\b)`;

/** In English, German, French, Spanish and Russian. */
export const MONTH_WORDS: readonly string[] = [
  'jan(?:uary?|vier)?|enero|января',
  'feb(?:ruary?|rero)?|février|февраля',
  'mar(?:ch|s|zo)?|märz|марта',
  'apr(?:il)?|a[vb]ril|апреля',
  'mayo?|mai|мая',
  'jun(?:e|io?)?|juin|июня',
  'jul(?:y|io?)?|juillet|июля',
  'aug(?:ust)?|août|agosto|августа',
  'sep(?:t|tember|ti?embre)?|сентября',
  'o[ck]t(?:ober|[ou]bre)?|октября',
  'nov(?:ember|i?embre)?|ноября',
  'de[cz](?:ember)?|décembre|diciembre|декабря',
];
