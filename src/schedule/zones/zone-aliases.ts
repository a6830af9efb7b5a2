import { findZone } from './time-zone.ts';

/**
 * Informal and platform-specific names of IANA time zones. Many are ambiguous: CST is used in Chicago, Havana and
 * Shanghai. This table is therefore only used for suggestions, never to parse a schedule.
 */

/**
 * Windows zone names from Unicode CLDR (windowsZones.xml), without the suffix "Standard Time". Intl does not know them.
 * Where browsers use the same name for a different zone, both zones are listed.
 */
const WINDOWS = `
Africa/Cairo: Egypt
Africa/Casablanca: Morocco
Africa/Johannesburg: South Africa
Africa/Juba: South Sudan
Africa/Khartoum: Sudan
Africa/Lagos: W. Central Africa
Africa/Nairobi: E. Africa
Africa/Sao_Tome: Sao Tome
Africa/Tripoli: Libya
Africa/Windhoek: Namibia
America/Adak: Aleutian
America/Anchorage: Alaskan
America/Araguaina: Tocantins
America/Argentina/Buenos_Aires: Argentina
America/Asuncion: Paraguay
America/Bahia: Bahia
America/Bogota: SA Pacific
America/Cancun: Eastern (Mexico)
America/Caracas: Venezuela
America/Cayenne: SA Eastern
America/Chicago: Central
America/Cuiaba: Central Brazilian
America/Denver: Mountain
America/Grand_Turk: Turks and Caicos
America/Guatemala: Central America
America/Halifax: Atlantic
America/Havana: Cuba
America/Indiana/Indianapolis: US Eastern
America/La_Paz: SA Western
America/Los_Angeles: Pacific
America/Mazatlan: Mountain (Mexico)
America/Mexico_City: Central (Mexico)
America/Miquelon: Saint Pierre
America/Montevideo: Montevideo
America/New_York: Eastern
America/Nuuk: Greenland
America/Phoenix: US Mountain, Mountain
America/Port-au-Prince: Haiti
America/Punta_Arenas: Magallanes
America/Regina: Canada Central
America/Santiago: Pacific SA
America/Sao_Paulo: E. South America
America/St_Johns: Newfoundland
America/Tijuana: Pacific (Mexico)
America/Whitehorse: Yukon
Asia/Almaty: Central Asia
Asia/Amman: Jordan
Asia/Baghdad: Arabic
Asia/Baku: Azerbaijan
Asia/Bangkok: SE Asia
Asia/Barnaul: Altai
Asia/Beirut: Middle East
Asia/Chita: Transbaikal
Asia/Colombo: Sri Lanka
Asia/Damascus: Syria
Asia/Dhaka: Bangladesh
Asia/Dubai: Arabian
Asia/Hebron: West Bank
Asia/Hovd: W. Mongolia
Asia/Irkutsk: North Asia East
Asia/Jerusalem: Israel
Asia/Kabul: Afghanistan
Asia/Kamchatka: Russia Time Zone 11
Asia/Karachi: Pakistan
Asia/Kathmandu: Nepal
Asia/Kolkata: India
Asia/Krasnoyarsk: North Asia
Asia/Magadan: Magadan
Asia/Novosibirsk: N. Central Asia
Asia/Omsk: Omsk
Asia/Pyongyang: North Korea
Asia/Qyzylorda: Qyzylorda
Asia/Riyadh: Arab, Arabian
Asia/Sakhalin: Sakhalin
Asia/Seoul: Korea
Asia/Shanghai: China
Asia/Singapore: Singapore
Asia/Srednekolymsk: Russia Time Zone 10
Asia/Taipei: Taipei
Asia/Tashkent: West Asia
Asia/Tbilisi: Georgian
Asia/Tehran: Iran
Asia/Tokyo: Tokyo
Asia/Tomsk: Tomsk
Asia/Ulaanbaatar: Ulaanbaatar
Asia/Vladivostok: Vladivostok
Asia/Yakutsk: Yakutsk
Asia/Yangon: Myanmar
Asia/Yekaterinburg: Ekaterinburg
Asia/Yerevan: Caucasus
Atlantic/Azores: Azores
Atlantic/Cape_Verde: Cape Verde
Atlantic/Reykjavik: Greenwich
Australia/Adelaide: Cen. Australia
Australia/Brisbane: E. Australia
Australia/Darwin: AUS Central
Australia/Eucla: Aus Central W.
Australia/Hobart: Tasmania
Australia/Lord_Howe: Lord Howe
Australia/Perth: W. Australia
Australia/Sydney: AUS Eastern
Etc/GMT+12: Dateline
Europe/Astrakhan: Astrakhan
Europe/Berlin: W. Europe, Central European
Europe/Bucharest: GTB
Europe/Budapest: Central Europe
Europe/Chisinau: E. Europe
Europe/Istanbul: Turkey
Europe/Kaliningrad: Kaliningrad
Europe/Kyiv: FLE
Europe/London: GMT
Europe/Minsk: Belarus
Europe/Moscow: Russian
Europe/Paris: Romance
Europe/Samara: Russia Time Zone 3
Europe/Saratov: Saratov
Europe/Volgograd: Volgograd
Europe/Warsaw: Central European
Indian/Mauritius: Mauritius
Pacific/Apia: Samoa
Pacific/Auckland: New Zealand
Pacific/Bougainville: Bougainville
Pacific/Chatham: Chatham Islands
Pacific/Easter: Easter Island
Pacific/Fiji: Fiji
Pacific/Guadalcanal: Central Pacific
Pacific/Honolulu: Hawaiian
Pacific/Kiritimati: Line Islands
Pacific/Marquesas: Marquesas
Pacific/Norfolk: Norfolk
Pacific/Port_Moresby: West Pacific
Pacific/Tongatapu: Tonga
`;

const ABBREVIATIONS = `
Africa/Johannesburg: SAST
Africa/Lagos: WAT
Africa/Maputo: CAT
Africa/Nairobi: EAT
America/Anchorage: AKST, AKDT, AKT
America/Argentina/Buenos_Aires: ART
America/Chicago: CST, CDT, CT
America/Denver: MDT, MT
America/Halifax: AST, ADT
America/Havana: CST, CDT
America/Los_Angeles: PST, PDT, PT
America/New_York: EDT, ET
America/Sao_Paulo: BRT
America/St_Johns: NST, NDT
Asia/Dhaka: BST
Asia/Dubai: GST
Asia/Hong_Kong: HKT
Asia/Jakarta: WIB
Asia/Jerusalem: IST, IDT
Asia/Karachi: PKT
Asia/Kolkata: IST
Asia/Manila: PST
Asia/Riyadh: AST
Asia/Seoul: KST
Asia/Shanghai: CST
Asia/Singapore: SGT
Asia/Tokyo: JST
Australia/Adelaide: ACST, ACDT
Australia/Brisbane: AEST
Australia/Darwin: ACST
Australia/Perth: AWST
Australia/Sydney: AEST, AEDT, AET
Europe/Berlin: CEST, MESZ, MEZ
Europe/Dublin: IST
Europe/Helsinki: EEST
Europe/Istanbul: TRT
Europe/Lisbon: WEST
Europe/London: BST
Europe/Moscow: MSK
Pacific/Auckland: NZST, NZDT
Pacific/Pago_Pago: SST
UTC: Z, Coordinated Universal, Greenwich Mean
`;

/** Normalizes a name for comparison by removing "Standard Time", case, spaces and dots. */
const normalizeAlias = (name: string): string =>
  name
    .toLowerCase()
    .replace(/(?: (?:standard|daylight|summer))? time\b/, '')
    .replace(/[ ._-]/g, '');

let zonesByName: ReadonlyMap<string, readonly string[]> | null = null;

/** Built on first use, because Intl takes several milliseconds to list its zones. */
function buildAliasIndex(): ReadonlyMap<string, readonly string[]> {
  const found = new Map<string, string[]>();
  const add = (name: string, zone: string): void => {
    const zones = found.get(normalizeAlias(name)) ?? [];
    if (!zones.includes(zone)) found.set(normalizeAlias(name), [...zones, zone]);
  };
  const zones: string[] = [];
  for (const line of `${WINDOWS}${ABBREVIATIONS}`.split('\n')) {
    const [zone = '', names = ''] = line.split(': ');
    if (zone === '') continue;
    zones.push(zone);
    for (const name of names.split(', ')) add(name, zone);
  }
  // Intl lists Asia/Calcutta, and not Asia/Kolkata.
  for (const zone of [...zones, ...Intl.supportedValuesOf('timeZone')]) {
    if (!zone.startsWith('Etc/')) add(zone.slice(zone.lastIndexOf('/') + 1), zone);
  }
  return found;
}

/** Returns the zones that a name such as `PST`, `Eastern Standard Time`, `Berlin` or `Germany/Berlin` may refer to. */
export function findZonesByAlias(name: string): readonly string[] {
  const location = /^(?:[a-z]+ ?\/ ?)?([a-z].*)$/i.exec(name)?.[1];
  if (location === undefined) return [];
  zonesByName ??= buildAliasIndex();
  return (zonesByName.get(normalizeAlias(location)) ?? []).filter((zone) => findZone(zone) !== null);
}
