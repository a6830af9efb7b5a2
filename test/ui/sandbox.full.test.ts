import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createRandom } from '../../src/sim/random.ts';
import { TARGET_LANE } from '../../src/ui/debugger/narration/message-arrows.ts';
import { describeNodeRole } from '../../src/ui/debugger/narration/node-labels.ts';
import { nextSandboxHint } from '../../src/ui/sandbox/hints.ts';
import { PRESET_SCENARIOS } from '../../src/ui/sandbox/preset-scenarios.ts';
import type { Sandbox } from '../../src/ui/sandbox/sandbox.ts';
import { encodeScenarioLink, parseScenarioLink, type SandboxActionKind } from '../../src/ui/sandbox/scenario.ts';
import { ScenarioPlayer } from '../../src/ui/sandbox/scenario-player.ts';
import { randomizedTest, seedsOfSuite } from '../support/randomized.ts';

/** Tests the sandbox without a browser: scenarios, links and narration. */

const VERSION = '1.2.3';
const ACTION_KINDS: readonly SandboxActionKind[] = [
  'stop',
  'start',
  'cut',
  'reconnect',
  'slow',
  'restoreDisk',
  'task',
  'schedule',
];
const SEEDS = seedsOfSuite(12, 200);
const MOVES = 70;

function playRandomScenario(seed: number): ScenarioPlayer {
  const random = createRandom(seed, 'visitor');
  const player = new ScenarioPlayer(`#v=${VERSION}&seed=${seed}`, VERSION);
  for (let at = 0; at < MOVES; at += 1) {
    if (random.chance(0.75)) player.next();
    else player.act(random.pick(ACTION_KINDS), random.below(3));
  }
  return player;
}

function playToEnd(hash: string): Sandbox {
  const player = new ScenarioPlayer(hash, VERSION);
  while (!player.sandbox.isAtEnd) player.next();
  return player.sandbox;
}

const narrationOf = ({ moments }: Sandbox): string => moments.map(({ sentence }) => sentence).join('\n');

describe('sandbox scenarios', () => {
  randomizedTest(
    'a sandbox scenario link reproduces the same trace, regardless of how the scenario was originally played back',
    () => {
      for (const seed of SEEDS) {
        const { sandbox, link } = playRandomScenario(seed);
        const replayed = new ScenarioPlayer(link, VERSION);
        assert.equal(replayed.problem, null);
        while (replayed.sandbox.lines.length < sandbox.lines.length) replayed.next();
        const repeated = replayed.sandbox.lines.slice(0, sandbox.lines.length);
        assert.deepEqual(repeated, sandbox.lines, `seed ${seed}: ${link}`);
      }
    },
  );

  randomizedTest('the steps in a link reopen a scenario at the same moment', () => {
    for (const seed of SEEDS) {
      const { sandbox, steps } = playRandomScenario(seed);
      const reopened = new ScenarioPlayer(`#v=${VERSION}&seed=${seed}&steps=${steps}`, VERSION);
      assert.deepEqual(reopened.sandbox.moments, sandbox.moments, `seed ${seed}: ${steps}`);
    }
  });

  test('a sandbox scenario produces a different trace if its seed or the time of an action changes', () => {
    const linesOf = (seed: number, atUs: number) =>
      playToEnd(encodeScenarioLink({ seed, actions: [{ atUs, what: 'stop', node: 0 }] }, VERSION)).lines;
    assert.deepEqual(linesOf(1, 200_000), linesOf(1, 200_000));
    assert.notDeepEqual(linesOf(1, 200_000), linesOf(1, 200_001));
    assert.notDeepEqual(linesOf(1, 200_000), linesOf(2, 200_000));
  });

  randomizedTest('the narration of random sandbox scenarios contains only well-formed sentences', () => {
    for (const seed of SEEDS) {
      const { sandbox } = playRandomScenario(seed);
      for (const { sentence, node, nodes } of sandbox.moments) {
        assert.match(sentence, /^[A-Zn].*\.$/, `seed ${seed}`);
        assert.doesNotMatch(sentence, /undefined|null|NaN|\[object|a task|i1/, `seed ${seed}`);
        assert.ok(node === null || node === TARGET_LANE || nodes.some((seen) => seen.node === node));
        for (const seen of nodes)
          assert.match(
            describeNodeRole(seen),
            /^(?:is the leader|is down|is a pre-candidate|is a candidate|has no leader|follows n[123])$/,
          );
      }
      assert.doesNotMatch(nextSandboxHint(sandbox) ?? '', /undefined|null/);
    }
  });

  test('every kind of user action is narrated', () => {
    for (const what of new Set(ACTION_KINDS)) {
      const player = new ScenarioPlayer(`#v=${VERSION}&seed=1`, VERSION);
      if (what === 'start') player.act('stop', 1);
      if (what === 'reconnect') player.act('cut', 1);
      const before = player.sandbox.moments.length;
      player.act(what, 1);
      assert.ok(player.sandbox.moments.length > before, what);
    }
  });

  test('stepping back undoes exactly the last step', () => {
    const player = playRandomScenario(3);
    const before = narrationOf(player.sandbox);
    player.next();
    player.back();
    assert.equal(narrationOf(player.sandbox), before);
  });

  test('cutting the sender’s network loses the response, but not the callback that has already left', () => {
    const player = new ScenarioPlayer('#sender-dies', VERSION);
    const findArrow = (end: 'from' | 'to') => player.sandbox.arrows.find((arrow) => arrow[end] === TARGET_LANE);
    while (findArrow('to') === undefined) player.next();
    player.act('cut', 0);
    assert.equal(findArrow('to')?.isLost, false);
    while (findArrow('from') === undefined) player.next();
    assert.equal(findArrow('from')?.isLost, true);
  });

  test('the sandbox draws messages as delivered unless a node is stopped or partitioned', () => {
    const { arrows } = playToEnd('#slow-disk');
    assert.ok(arrows.length >= 8);
    assert.ok(arrows.every(({ sentAt, arrivedAt, isLost }) => !isLost && arrivedAt !== null && arrivedAt > sentAt));
    const cut = playToEnd('#network-cut').arrows;
    assert.ok(cut.some(({ isLost, from }) => isLost && from === 'n1'));
  });
});

describe('built-in sandbox scenarios', () => {
  const EXPECTED_NARRATION: Readonly<Record<string, readonly RegExp[]>> = {
    'leader-dies': [
      /Task 1 is due\.\nn1 is down.*It is now the leader.*claim on task 1 .* committed.*sends the callback/s,
      /n1 restarts.*n1 follows.*has received task 1 once\.$/s,
    ],
    'sender-dies': [/webhook-id (\d+-\d+),.*n1 is down.*again, with the same webhook-id \1\..*task 1 twice\.$/s],
    'network-cut': [
      /The network of n1 is cut.*n1 writes a claim.*n1 .*steps down.*n1 discards a claim on task 1.*task 1 once\.$/s,
    ],
    'slow-disk': [
      /The disk of n\d is slow.*task 1 is created.*The disk of n\d is slow.*task 2 is created/s,
      /task 1 once and task 2 once\.$/,
    ],
    'one-was-away': [/n\d is down.*The target receives.*n\d restarts.*the result of task 1 on its disk.*once\.$/s],
  };
  for (const { name } of PRESET_SCENARIOS) {
    test(name, () => {
      const narration = narrationOf(playToEnd(`#${name}`));
      const patterns = EXPECTED_NARRATION[name] ?? assert.fail('has no test');
      for (const pattern of patterns) assert.match(narration, pattern);
      assert.match(narration, /^n1 is the leader/, 'the first election is skipped');
    });
  }

  test('a URL without a fragment opens the leader failure', () => {
    assert.equal(narrationOf(playToEnd('')), narrationOf(playToEnd('#leader-dies')));
  });

  test('the target receives the callback whichever node stops at whichever step', () => {
    const steps = playToEnd('#one-was-away').moments.length;
    for (let step = 0; step < steps; step += 1)
      for (const node of [0, 1, 2]) {
        const player = new ScenarioPlayer('#sender-dies', VERSION);
        for (let at = 0; at < step; at += 1) player.next();
        player.act('stop', node);
        for (const one of [0, 1, 2]) if (one !== node) player.act('start', one);
        while (!player.sandbox.isAtEnd) player.next();
        assert.equal(player.sandbox.deliveries.length, 1, player.link);
      }
  });

  test('the link of a modified built-in scenario starts at the same moment', () => {
    for (const steps of [0, 3]) {
      const player = new ScenarioPlayer('#leader-dies', VERSION);
      for (let at = 0; at < steps; at += 1) player.next();
      player.act('cut', 1);
      while (!player.sandbox.isAtEnd) player.next();
      assert.equal(narrationOf(playToEnd(player.link)), narrationOf(player.sandbox));
    }
  });
});

describe('a tied pre-vote', () => {
  test('the narration names the tie-break, and the node that withdraws does not campaign', () => {
    const reasons = new Set<string>();
    for (let seed = 1; seed <= 150; seed += 1) {
      // One follower may miss the task before the leader is cut off, so that the logs differ.
      const actions = [
        { atUs: 600_000, what: 'task', node: seed % 3 },
        { atUs: 600_800, what: 'cut', node: seed % 3 },
      ] as const;
      const sentences = narrationOf(playToEnd(encodeScenarioLink({ seed, actions }, VERSION))).split('\n');
      for (const [at, sentence] of sentences.entries()) {
        const [, reason, loser] = /(higher ID|more up to date), so (n\d) withdraws/.exec(sentence) ?? [];
        if (reason === undefined) continue;
        reasons.add(reason);
        const campaign = sentences.slice(at).find((later) => later.includes('votes for itself'));
        assert.doesNotMatch(campaign ?? '', new RegExp(`${loser} votes for itself`), `seed ${seed}`);
      }
    }
    assert.deepEqual([...reasons].sort(), ['higher ID', 'more up to date']);
  });
});

describe('scenario links', () => {
  const actions = [
    { atUs: 1_234_567, what: 'stop', node: 2 },
    { atUs: 1_234_567, what: 'task', node: 0 },
    { atUs: 99_000_000, what: 'start', node: 2 },
  ] as const;

  test('a scenario link is compact and round-trips', () => {
    const link = encodeScenarioLink({ seed: 42, actions }, VERSION);
    assert.equal(link, '#v=1.2.3&seed=42&do=QGLJx2.0t0.1M7GAHs2');
    assert.deepEqual(parseScenarioLink(link, VERSION), { scenario: { seed: 42, actions }, problem: null });
  });

  test('a link from an earlier release replays the same events at the same times', () => {
    const { moments, deliveries } = playToEnd('#v=0.1.0&seed=1&do=D9SWt0.AUJKx0.BV3Kt1.AUJKs0');
    assert.match(moments[0]?.sentence ?? '', /have just started/);
    const last = moments.at(-2);
    assert.deepEqual(
      [last?.atMs, last?.sentence],
      [2216.074, 'n1 has task 2 on its disk too, and acknowledges that to n2.'],
    );
    assert.deepEqual(deliveries, []);
  });

  test('a scenario link from another version is parsed with a warning', () => {
    const { scenario, problem } = parseScenarioLink(encodeScenarioLink({ seed: 42, actions }, '2.0.0'), VERSION);
    assert.deepEqual(scenario.actions, actions);
    assert.match(`${problem?.title} ${problem?.detail}`, /another version.*xcron 2\.0\.0.*1\.2\.3/);
  });

  for (const [hash, kept, why] of [
    ['#v=1.2.3&seed=7&do=QGLJx2.0t0.oops.0t1', 2, /first 2 actions of 4/],
    ['#v=1.2.3&seed=7&do=x2', 0, /None of 1/],
    ['#v=1.2.3&seed=7&do=ZZZZZZZx2', 0, /too long/],
    ['#v=1.2.3&seed=7&do=0z2', 0, /corrupt/],
    [`#v=1.2.3&seed=7&do=${'0t0.'.repeat(501)}`, 500, /too long/],
    ['#v=1.2.3&seed=1e9', 0, /no scenario/],
    ['#/tasks', 0, /no scenario/],
    ['#%E0%A4%A', 0, /no scenario/],
    ['#seed=7&from=ZZZZZZZ', 0, /unknown version/],
    ['#v=1.2.3&seed=7&steps=3.x9', 0, /steps .* corrupt/],
    ['#v=1.2.3&seed=7&steps=999.999', 0, /too many/],
    ['#seed=7', 0, /unknown version/],
  ] as const) {
    test(`the sandbox plays the valid prefix of the malformed scenario link ${hash.slice(0, 50)}, and shows a warning`, () => {
      const { sandbox, problem } = new ScenarioPlayer(hash, VERSION);
      assert.equal(sandbox.scenario.actions.length, kept);
      assert.match(`${problem?.title} ${problem?.detail}`, why);
    });
  }
});
