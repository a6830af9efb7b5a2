/** The flags of `npm run sim`. Unknown flags and invalid values are rejected. */
export interface SimFlags {
  /** Null if not given, because the default differs by mode: mutants get more seeds than a quick run. */
  readonly seeds: number | null;
  /** Run only this seed, with detailed output. */
  readonly seed: number | null;
  readonly steps: number;
  /** The indexes of the planned faults to inject. */
  readonly faults: readonly number[] | null;
  readonly trace: string | null;
  /** Run new seeds for this many minutes. */
  readonly minutes: number | null;
  readonly mutants: boolean;
  /** Simulate full production nodes with tasks, instead of only the Raft core. */
  readonly nodes: boolean;
  /** Simulate production nodes whose election timeouts differ. */
  readonly mixedTimeouts: boolean;
  /** Simulate production nodes with polling workers. */
  readonly polling: boolean;
  /** Simulate production nodes that stall and change leaders under backlogs. */
  readonly backlogs: boolean;
  /** Simulate outages of production nodes, and check the history's account of them. */
  readonly downtime: boolean;
  /** Simulate production nodes with tasks that have `after`. */
  readonly links: boolean;
  /** Simulate clients that manage tasks, and compare the callbacks with a model of all policies. */
  readonly owners: boolean;
  /** Simulate weeks of schedule edits and calendar uploads, and account for every occurrence. */
  readonly edits: boolean;
  /** Simulate HTTP clients whose requests are repeated and delayed. */
  readonly requests: boolean;
  /** Simulate hanging tasks beside healthy ones, with the production sender. */
  readonly hanging: boolean;
  /** Play random histories twice, with a change that must not matter. */
  readonly laws: boolean;
  /** The name of the only law to try. */
  readonly law: string | null;
  /** The JSON of one case of a law, from a replay command. */
  readonly lawCase: string | null;
}

export const USAGE = `npm run sim -- [flags]
  --seeds N        run seeds 1 to N (20)
  --seed S         run one seed, and show details; --faults 3,17 keeps only these of its faults
  --steps N        events of the safety phase of a run (30000)
  --trace FILE     with --seed: one JSON line an event
  --minutes M      fresh seeds for M minutes
  --nodes          run whole production nodes: tasks, claims and callbacks; without it, the consensus core alone
  --mixed-timeouts like --nodes, but each process starts with its own election timeout
  --polling        run production nodes with polling workers that crash, hang and lose responses
  --backlogs       stall production nodes and change their leader under backlogs of every policy
  --downtime       every kind of outage once, whatever --steps says; checks its length and causes in the history
  --links          tasks with "after" under edits, failures and crashes, whatever --steps says
  --owners         many owners on a cluster, who pause, change and skip; judged by a model of all policies
  --edits          weeks of schedule edits, calendar uploads and outages; checks every occurrence and alert
  --requests       HTTP clients whose requests are repeated and delayed; each must take effect once
  --hanging        hanging tasks beside healthy ones on one host; checks the waits and the open requests
  --laws           random histories, each played twice with a change that must not matter. --law NAME tries
                   only one law, and --case JSON replays a printed case
  --mutants        put known bugs of consensus in, one by one: each must be caught.
                   --seeds N tries each with seeds 1 to N (600)`;

const STEPS = 30_000;

/** Parses the flags. Returns an error message if they are invalid. */
export function parseSimFlags(args: readonly string[]): SimFlags | string {
  const given = new Map<string, string>();
  for (let at = 0; at < args.length; at += 1) {
    const [name = '', inline] = (args[at] ?? '').split('=', 2);
    if (!FLAGS.includes(name)) return `unknown flag ${args[at]}`;
    if (SWITCHES.includes(name)) given.set(name, 'yes');
    else {
      const value = inline ?? args[at + 1];
      if (value === undefined || !isValidValue(name, value))
        return value === undefined ? `${name} needs a value` : `${name} does not accept ${value}`;
      given.set(name, value);
      if (inline === undefined) at += 1;
    }
  }
  if (given.has('--trace') && !given.has('--seed')) return '--trace needs --seed';
  if (given.has('--faults') && !given.has('--seed')) return '--faults needs --seed';
  for (const name of ['--law', '--case']) if (given.has(name) && !given.has('--laws')) return `${name} needs --laws`;
  if (given.has('--mutants') && given.has('--nodes')) return '--mutants has only bugs of consensus: leave out --nodes';
  const number = (name: string): number | null => (given.has(name) ? Number(given.get(name)) : null);
  const faults = given.get('--faults');
  return {
    seeds: number('--seeds'),
    seed: number('--seed'),
    steps: number('--steps') ?? STEPS,
    faults: faults === undefined ? null : faults === 'none' ? [] : faults.split(',').map(Number),
    trace: given.get('--trace') ?? null,
    minutes: number('--minutes'),
    mutants: given.has('--mutants'),
    nodes: given.has('--nodes'),
    mixedTimeouts: given.has('--mixed-timeouts'),
    polling: given.has('--polling'),
    backlogs: given.has('--backlogs'),
    downtime: given.has('--downtime'),
    links: given.has('--links'),
    owners: given.has('--owners'),
    edits: given.has('--edits'),
    requests: given.has('--requests'),
    hanging: given.has('--hanging'),
    laws: given.has('--laws'),
    law: given.get('--law') ?? null,
    lawCase: given.get('--case') ?? null,
  };
}

const SWITCHES = [
  '--mutants',
  '--nodes',
  '--mixed-timeouts',
  '--polling',
  '--backlogs',
  '--downtime',
  '--links',
  '--owners',
  '--edits',
  '--requests',
  '--hanging',
  '--laws',
];
const FLAGS = ['--seeds', '--seed', '--steps', '--faults', '--trace', '--minutes', '--law', '--case', ...SWITCHES];

function isValidValue(name: string, value: string): boolean {
  if (['--trace', '--law', '--case'].includes(name)) return value !== '';
  if (name === '--faults') return /^(?:\d+(?:,\d+)*|none)$/.test(value);
  return name === '--minutes' ? Number(value) > 0 : /^\d+$/.test(value);
}
