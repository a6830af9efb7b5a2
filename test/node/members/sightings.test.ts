import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NODE_LOST_MS } from '../../../src/node/limits.ts';
import type { Leadership } from '../../../src/node/log/leadership.ts';
import { readNote } from '../../../src/node/log/peer-notes.ts';
import { Sightings } from '../../../src/node/members/cluster-status.ts';
import type { RaftCore } from '../../../src/raft/core.ts';
import type { MemberId } from '../../../src/raft/types.ts';
import { steppedClock } from '../stepped-clock.ts';

const seen = { member: 'n1/a', httpUrl: 'http://10.0.0.1:8000/x', matchIndex: 4, lagMs: 20, alive: true };

test('what members tell of themselves and of each other is taken when it is that, and nothing else', () => {
  for (const note of [
    { kind: 'here', httpUrl: 'https://n1.example:8000' },
    { kind: 'seen', members: [] },
    { kind: 'seen', members: [seen, { ...seen, httpUrl: null, matchIndex: null, lagMs: null, alive: false }] },
  ])
    assert.deepEqual(readNote(note), note);
  for (const note of [
    { kind: 'here' },
    { kind: 'here', httpUrl: 'javascript:alert(1)' },
    { kind: 'here', httpUrl: `http://${'x'.repeat(512)}` },
    { kind: 'here', httpUrl: 7 },
    { kind: 'seen' },
    { kind: 'seen', members: 'n1' },
    { kind: 'seen', members: [null] },
    { kind: 'seen', members: [{ ...seen, member: 1 }] },
    { kind: 'seen', members: [{ ...seen, httpUrl: 'file:///etc/passwd' }] },
    { kind: 'seen', members: [{ ...seen, alive: 'yes' }] },
    { kind: 'seen', members: [{ ...seen, lagMs: '1' }] },
  ])
    assert.equal(readNote(note), null, JSON.stringify(note));
});

test('a leader that is silent is seen to be, though a follower is told the time only when it may campaign', () => {
  const clock = steppedClock(0);
  const leader = 'n1/a' as MemberId;
  const core = {
    self: 'n2/b',
    monotonicMs: 0,
    leading: null,
    leaderContact: { leader, atMs: 0 },
  } as unknown as RaftCore;
  const leadership = { elsewhere: leader } as Leadership;
  const sightings = new Sightings({ core, clock, leadership, httpUrl: () => null, send() {} });
  assert.equal(sightings.of(leader).alive, true);
  clock.pass(NODE_LOST_MS);
  assert.equal(sightings.of(leader).lagMs, NODE_LOST_MS);
  assert.equal(sightings.of(leader).alive, false);
});

test('a node that listens on every address tells the others how all are, and not where it is', () => {
  const clock = steppedClock(0);
  const members = ['n1/a', 'n2/b'] as MemberId[];
  const configuration = { members: members.map((id) => ({ nodeId: id.slice(0, 2), instance: id.slice(3) })) };
  const peers = new Map([['n2/b', { lastContactAtMs: 0, matchIndex: 4 }]]);
  const core = { self: 'n1/a', monotonicMs: 0, durableIndex: 4, leading: { peers }, configuration };
  const sent: unknown[] = [];
  const sightings = new Sightings({
    core: core as unknown as RaftCore,
    clock,
    leadership: { elsewhere: null } as Leadership,
    httpUrl: () => null,
    send: (to) => sent.push(to),
  });
  sightings.turned();
  assert.deepEqual(sent, ['n2/b']);
  const [, other = assert.fail()] = members;
  for (const wildcard of ['http://0.0.0.0:8000', 'http://[::]:8000/x']) sightings.here(other, wildcard);
  assert.equal(sightings.of(other).httpUrl, null, 'as an older version tells it');
  sightings.here(other, 'http://n2:8000');
  assert.equal(sightings.of(other).httpUrl, 'http://n2:8000');
});
