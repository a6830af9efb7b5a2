/** `@manual` and joined expressions, through the command line and the API of one node in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY_MS } from './scenario.ts';
import { type Method, pathOf } from './world/api.ts';
import { applyFile, runCommand } from './world/command-line.ts';
import { callbackOf, originOf } from './world/http-targets.ts';
import { World } from './world/world.ts';

/** A Friday, two days before the clocks change in Berlin. */
const START_MS = Date.parse('2027-03-26T00:00:00Z');
const MINUTE_MS = 60_000;

async function withWorld(use: (world: World) => Promise<void>): Promise<void> {
  const world = new World({ startMs: START_MS, hasWorker: false, namespace: undefined });
  await world.start();
  try {
    await use(world);
  } finally {
    await world.kill();
  }
}

interface Body {
  readonly [field: string]: unknown;
  readonly warnings?: readonly string[];
}

async function ask(world: World, method: Method, path: string, body?: object): Promise<Body> {
  const reply = await world.ask<Body>(method, path, body);
  assert.ok(reply.status < 300, reply.text);
  return reply.json;
}

const put = (world: World, key: string, fields: object): Promise<Body> =>
  ask(world, 'PUT', pathOf(key), { callback: callbackOf(key), variables: 'off', ...fields });

async function run(world: World, ...args: string[]): Promise<string> {
  const { code, out, err } = await runCommand(world, args);
  assert.equal(code, 0, err);
  await world.passUntil(world.nowMs + MINUTE_MS);
  return out;
}

const listCalls = (world: World): string => world.targets.calls.map(({ key }) => key).join(' ');

test('a manual task outlasts a restart and retention, never runs by itself, and is exported', () =>
  withWorld(async (world) => {
    const ended = { ends_at: '2020-01-01T00:00:00Z', max_runs: 1, expect: { within: '1m' } };
    await put(world, 'a', { schedule: '@manual', ...ended });
    await put(world, 'b', { after: ['a'] });
    await run(world, 'task', 'run', 'key:a', '--chain');
    await world.kill();
    await world.start();
    await world.passUntil(START_MS + 31 * DAY_MS);
    await run(world, 'task', 'run', 'key:a');
    assert.equal(listCalls(world), 'a b a');
    assert.equal((await run(world, 'task', 'list')).match(/scheduled\s+by hand/g)?.length, 2);
    const { next, text } = await ask(world, 'GET', `${pathOf('a')}/preview`);
    assert.deepEqual([next, text], [[], 'Only when started by hand']);
    assert.equal((await ask(world, 'GET', pathOf('a'))).health, 'healthy');

    for (const flags of [[], ['--all']]) {
      const file = await run(world, 'export', '--format', 'json', ...flags);
      await withWorld(async (copy) => {
        const applied = await applyFile(copy, file, []);
        assert.equal(applied.code, 0, applied.err);
        await run(copy, 'task', 'run', 'key:a', '--chain');
        assert.equal(listCalls(copy), 'a b');
      });
    }
  }));

test('every spelling of @manual is listed as "by hand", also during a run', () =>
  withWorld(async (world) => {
    for (const [key, schedule] of Object.entries({ a: '@MANUAL', b: '@manual Europe/Berlin' })) {
      await put(world, key, { schedule });
      world.targets.behaviours.set(key, 'slower');
      await run(world, 'task', 'run', `key:${key}`);
    }
    assert.equal((await run(world, 'task', 'list')).match(/by hand .* attempting/g)?.length, 2);
  }));

test('the advice for a failed manual chain runs it to its end', () =>
  withWorld(async (world) => {
    await put(world, 'a', { schedule: '@manual' });
    await put(world, 'b', { after: ['a'] });
    world.targets.behaviours.set('a', 'refuses');
    await run(world, 'task', 'run', 'key:a', '--chain');
    world.targets.behaviours.clear();
    const { advice } = await ask(world, 'GET', `${pathOf('b')}/chain`);
    const { path, body } = (advice as { request: { path: string; body: object } }).request;
    await ask(world, 'POST', path, body);
    await world.passUntil(world.nowMs + MINUTE_MS);
    assert.equal(listCalls(world), 'a a b');
  }));

test('a task with its own schedule is warned of a manual upstream task, whose first success releases it', () =>
  withWorld(async (world) => {
    await put(world, 'a', { schedule: '@manual' });
    const { warnings } = await put(world, 'b', { schedule: '0 1 * * *', after: ['a'] });
    assert.match(String(warnings), /"a" runs only by hand, so this task is blocked until its first success/);
    await world.passUntil(START_MS + DAY_MS / 2);
    assert.equal(listCalls(world), '');
    await run(world, 'task', 'run', 'key:a');
    await world.passUntil(START_MS + 1.5 * DAY_MS);
    assert.equal(listCalls(world), 'a b b');
    await put(world, 'a', { schedule: '@daily' });
    assert.match(String((await put(world, 'a', { schedule: '@manual' })).warnings), /now runs only by hand.*: b$/);
  }));

test('run.previous is refused with @manual, also in a step that inherits it', () =>
  withWorld(async (world) => {
    const dated = { callback: callbackOf('b'), variables: 'url' };
    const assertRefused = async (method: Method, key: string, body: object, message: RegExp) => {
      const { status, text } = await world.ask(method, pathOf(key), body);
      assert.ok(status >= 400, text);
      assert.match(text, message);
    };
    await put(world, 'a', { schedule: '@manual' });
    await assertRefused('PUT', 'b', { ...dated, schedule: '@manual' }, /no previous time/);
    await assertRefused('PUT', 'b', { ...dated, after: ['a'] }, /no previous time/);
    await assertRefused('PATCH', 'a', dated, /no previous time/);
    await put(world, 'a', { schedule: '@daily' });
    await put(world, 'b', { ...dated, after: ['a'] });
    await assertRefused('PATCH', 'a', { schedule: '@manual' }, /b inherits this schedule/);
  }));

test('apply takes no manual task for a duplicate, and renames one with --prune', () =>
  withWorld(async (world) => {
    const apply = async (key: string, schedule: string, ...flags: string[]) => {
      const file = JSON.stringify({
        set: 's',
        tasks: [{ key, schedule, callback: callbackOf('a'), variables: 'off' }],
      });
      const { code, err } = await applyFile(world, file, flags);
      return code === 0 ? (await ask(world, 'GET', pathOf(key))).id : err;
    };
    const id = await apply('first', '@manual');
    assert.match(String(id), /^\d+$/);
    assert.equal(await apply('renamed', '@manual', '--prune'), id);
    await ask(world, 'POST', `${pathOf('renamed')}/pause`);
    assert.match(String(await apply('second', '@manual')), /^\d+$/);
    assert.match(String(await apply('timed', '0 9 * * *; 0 11 * * 6')), /^\d+$/);
    assert.match(String(await apply('twice', '0 11 * * 6; 0 9 * * *')), /"timed" .* both would run/);
  }));

test('joined expressions run once for each time, with the previous time and the timeout of their union', () =>
  withWorld(async (world) => {
    const url = `${originOf('a')}/a?clock=\${run.hour}\${run.minute}&since=\${run.previous.hour}\${run.previous.minute}`;
    const schedule = '30 2 * * *; 30,32 2 * * 5; 0 11 * * 6';
    await put(world, 'a', { schedule, timezone: 'Europe/Berlin', callback: { url }, variables: 'url' });
    assert.equal((await ask(world, 'GET', pathOf('a'))).automatic_timeout, '2m');
    await world.passUntil(START_MS + 3 * DAY_MS);
    const sent: (string | undefined)[] = [];
    for (let number = 1; number <= world.targets.calls.length; number += 1)
      sent.push(/clock=\d+&since=\d+/.exec((await world.ask('GET', `${pathOf('a')}/executions/${number}`)).text)?.[0]);
    const times = ['0230', '0230', '0232', '0230', '1100', '0230'];
    assert.deepEqual(
      sent,
      times.slice(1).map((time, at) => `clock=${time}&since=${times[at]}`),
    );
  }));
