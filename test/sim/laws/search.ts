/** `npm run sim -- --laws`: tries one case of each law for each seed, and prints every failure after shrinking it. */
import { type Case, drawCase, formatReplayCommand, judgeCase, LAW_NAMES, type LawName, type Verdict } from './cases.ts';
import { shrinkFailure } from './shrink.ts';

/** Returns whether the laws held. With `name`, tries just that law. */
export async function searchLaws(seeds: Iterable<number>, name: string | null): Promise<boolean> {
  const laws = LAW_NAMES.filter((law) => name === null || law === name);
  if (laws.length === 0) {
    console.log(`no law is named ${name}; the laws are ${LAW_NAMES.join(', ')}`);
    return false;
  }
  const verdicts: { readonly law: LawName; readonly kind: Verdict['kind'] }[] = [];
  for (const seed of seeds)
    for (const law of laws) {
      const drawn = await drawCase(law, seed);
      const verdict = await judgeCase(drawn);
      verdicts.push({ law, kind: verdict.kind });
      if (verdict.kind !== 'broken') continue;
      const { brokenCase, message } = await shrinkFailure({ brokenCase: drawn, message: verdict.message });
      console.log(`seed ${seed} breaks ${law}: ${message}\n${formatReplayCommand(brokenCase)}\n`);
    }

  for (const [law, ofLaw] of Map.groupBy(verdicts, (verdict) => verdict.law)) {
    const counts = [...Map.groupBy(ofLaw, ({ kind }) => kind)].map(([kind, { length }]) => `${kind} ${length}`);
    console.log(`${law}: ${counts.join(', ')}`);
  }
  const broken = verdicts.filter(({ kind }) => kind === 'broken').length;
  console.log(`${verdicts.length} cases; ${broken} broke a law`);
  return broken === 0;
}

/** Plays the case of a replay command, and prints its worlds. Returns whether the law held. */
export async function replayCase(json: string): Promise<boolean> {
  const verdict = await judgeCase(JSON.parse(json) as Case, (world) => console.log(`A world:\n${world}\n`));
  console.log(verdict.kind === 'broken' ? verdict.message : verdict.kind);
  return verdict.kind !== 'broken';
}
