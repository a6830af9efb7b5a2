import assert from 'node:assert/strict';
import { test } from 'node:test';
import { allVoters, countVotes, isQuorum, quorumIndex, type VoterSets } from '../../src/raft/quorum.ts';
import type { MemberId } from '../../src/raft/types.ts';
import { memberOf } from './cluster/node.ts';

/**
 * Compares the quorum functions with a brute-force oracle that enumerates every majority and checks whether one of them
 * agrees. Covers all simple and joint configurations of up to seven members (paper §5.3, §6).
 */
const MEMBERS_MAX = 7;
const names: readonly MemberId[] = Array.from({ length: MEMBERS_MAX }, (_, at) => memberOf(`n${at + 1}`));

const sizeOf = (mask: number): number => mask.toString(2).replaceAll('0', '').length;
const membersOf = (mask: number): MemberId[] => names.filter((_, at) => (mask & (1 << at)) !== 0);
const contains = (mask: number, member: MemberId): boolean => (mask & (1 << names.indexOf(member))) !== 0;

/** For each set of voters, every subset with more than half of them. */
const majoritiesOf: readonly (readonly number[])[] = Array.from({ length: 1 << MEMBERS_MAX }, (_, voters) =>
  Array.from({ length: 1 << MEMBERS_MAX }, (_unused, subset) => subset).filter(
    (subset) => (subset & voters) === subset && sizeOf(subset) > sizeOf(voters) - sizeOf(subset),
  ),
);

const agrees = (voters: number, yes: number): boolean =>
  (majoritiesOf[voters] ?? []).some((majority) => (majority & yes) === majority);

const setsOf = (incoming: number, outgoing: number | null): VoterSets => ({
  incoming: membersOf(incoming),
  outgoing: outgoing === null ? null : membersOf(outgoing),
});

const agreesJointly = (incoming: number, outgoing: number | null, yes: number): boolean =>
  agrees(incoming, yes) && (outgoing === null || agrees(outgoing, yes));

test('isQuorum matches a reference implementation for every pair of voter sets and every subset of voters', () => {
  const allMembers = (1 << MEMBERS_MAX) - 1;
  for (let incoming = 0; incoming <= allMembers; incoming += 1) {
    for (let joint = -1; joint <= allMembers; joint += 1) {
      const outgoing = joint < 0 ? null : joint;
      const sets = setsOf(incoming, outgoing);
      const counted = incoming | (outgoing ?? 0);
      for (let yes = counted; yes >= 0; yes = yes === 0 ? -1 : (yes - 1) & counted) {
        const expected = agreesJointly(incoming, outgoing, yes);
        if (isQuorum(sets, (voter) => contains(yes, voter)) === expected) continue;
        assert.fail(`{${sets.incoming}} leaving {${sets.outgoing}}: {${membersOf(yes)}} agree, a quorum: ${expected}`);
      }
    }
  }
});

/** All pairs of voter sets, up to renaming of members. Only each member's membership in the two sets matters. */
function* pairsOfSets(): Generator<readonly [incoming: number, outgoing: number | null]> {
  for (let only = 0; only <= MEMBERS_MAX; only += 1) {
    yield [(1 << only) - 1, null];
    for (let both = 0; only + both <= MEMBERS_MAX; both += 1) {
      for (let leaving = 0; only + both + leaving <= MEMBERS_MAX; leaving += 1) {
        yield [(1 << (only + both)) - 1, ((1 << (both + leaving)) - 1) << only];
      }
    }
  }
}

/** Calls `call` for every assignment of one of `values` values to each counted member. */
function forEachAssignment(counted: number, values: number, call: (assigned: readonly number[]) => void): void {
  const size = sizeOf(counted);
  const assigned = new Array<number>(MEMBERS_MAX).fill(0);
  for (let code = 0; code < values ** size; code += 1) {
    for (let at = 0; at < size; at += 1) assigned[at] = Math.floor(code / values ** at) % values;
    call(assigned);
  }
}

const maskOf = (assigned: readonly number[], counted: number, passes: (value: number) => boolean): number =>
  assigned.reduce((mask, value, at) => (passes(value) ? mask | (1 << at) : mask), 0) & counted;

test('quorumIndex matches a reference implementation for every pair of voter sets and assignment of three indexes', () => {
  const INDICES = 3;
  for (const [incoming, outgoing] of pairsOfSets()) {
    const sets = setsOf(incoming, outgoing);
    const counted = incoming | (outgoing ?? 0);
    forEachAssignment(counted, INDICES, (reached) => {
      let expected = INDICES - 1;
      while (expected > 0) {
        const least = expected;
        if (
          agreesJointly(
            incoming,
            outgoing,
            maskOf(reached, counted, (index) => index >= least),
          )
        )
          break;
        expected -= 1;
      }
      const index = quorumIndex(sets, (voter) => reached[names.indexOf(voter)] ?? 0);
      if (index !== expected) {
        assert.fail(`{${sets.incoming}} leaving {${sets.outgoing}} at ${reached}: ${index}, not ${expected}`);
      }
    });
  }
});

test('countVotes matches a reference implementation for every pair of voter sets and combination of votes', () => {
  const NOT_YET = 0;
  const YES = 1;
  const NO = 2;
  for (const [incoming, outgoing] of pairsOfSets()) {
    const sets = setsOf(incoming, outgoing);
    const counted = incoming | (outgoing ?? 0);
    forEachAssignment(counted, 3, (voted) => {
      const responders = allVoters(sets).filter((voter) => voted[names.indexOf(voter)] !== NOT_YET);
      const votes = new Map(responders.map((voter) => [voter, voted[names.indexOf(voter)] === YES]));
      const won = agreesJointly(
        incoming,
        outgoing,
        maskOf(voted, counted, (vote) => vote === YES),
      );
      const mayWin = agreesJointly(
        incoming,
        outgoing,
        maskOf(voted, counted, (vote) => vote !== NO),
      );
      const expected = won ? 'won' : mayWin ? 'open' : 'lost';
      if (countVotes(sets, votes) !== expected) {
        assert.fail(`{${sets.incoming}} leaving {${sets.outgoing}} voted ${voted}: ${expected}`);
      }
    });
  }
});
