/** The markers that stand for credentials in `credential-leaks.full.test.ts`, and the search for them. */
import { createHash } from 'node:crypto';

/** A backup holds what a task's author wrote, but nothing that only the node was given. */
export type Owner = 'node' | 'task';

interface Marker {
  readonly name: string;
  readonly owner: Owner;
  readonly value: string;
}

const PLACES_SHOWN = 12;

/** The base64 of a value inside a longer text depends on its offset, and its ends depend on its neighbours. */
function listSpellings(value: string): readonly string[] {
  const encode = (offset: number): string => Buffer.from(' '.repeat(offset) + value).toString('base64');
  return [value, ...[0, 1, 2].map((offset) => encode(offset).slice(4, -4))];
}

export class LeakSearch {
  readonly markers: Marker[] = [];
  readonly #texts = new Map<string, Set<string>>();
  readonly #leaks = new Map<string, Set<string>>();

  /** Returns a new marker. It is also a valid token and a valid signing key. */
  plant(owner: Owner, name: string): string {
    return this.track(owner, name, `k7${createHash('sha256').update(name).digest('hex').slice(0, 38)}`);
  }

  /** Adds a credential whose value the test cannot choose. */
  track(owner: Owner, name: string, value: string): string {
    if (!this.markers.some((marker) => marker.value === value)) this.markers.push({ name, owner, value });
    return value;
  }

  /** Keeps a text that must contain no marker. */
  add(place: string, text: string): void {
    this.#texts.set(place, (this.#texts.get(place) ?? new Set<string>()).add(text));
  }

  search(place: string, text: string, owner?: Owner): void {
    for (const marker of this.markers)
      if ((owner ?? marker.owner) === marker.owner && listSpellings(marker.value).some((one) => text.includes(one)))
        this.report(marker.name, place);
  }

  report(name: string, place: string): void {
    this.#leaks.set(name, (this.#leaks.get(name) ?? new Set<string>()).add(place));
  }

  /** Returns one line for each marker that was found, with its places. */
  listLeaks(): readonly string[] {
    for (const [place, texts] of this.#texts) this.search(place, [...texts].join('\n'));
    return [...this.#leaks].map(([name, places]) => {
      const more = places.size > PLACES_SHOWN ? `, and ${places.size - PLACES_SHOWN} more` : '';
      return `${name}: ${[...places].slice(0, PLACES_SHOWN).join(', ')}${more}`;
    });
  }
}
