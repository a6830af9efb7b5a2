import assert from 'node:assert/strict';
import type { Random } from '../../../src/sim/random.ts';
import type { TestResponse } from '../../api/http/test-server.ts';
import type { Call, UnreliableCaller } from './unreliable-caller.ts';

/**
 * Something that only one caller changes, one call at a time, with a model of it. Each response and each later read
 * must be what the calls would give if every one were executed exactly once (I15).
 */
export interface Subject {
  /** Makes a random call, and checks its response. */
  change(): Promise<void>;
  check(): Promise<void>;
}

type SubjectFactory = (name: string, caller: UnreliableCaller, random: Random) => Subject;

interface ModelTask {
  state: 'scheduled' | 'paused' | 'cancelled';
  /** The name of a task, or the due time of a job. */
  value: string;
  version: number;
}

const TASK = { schedule: '0 0 1 1 *', callback: { url: 'http://127.0.0.1:9/' } };

export const field = ({ json }: TestResponse, name: string): unknown =>
  (json as Readonly<Record<string, unknown>>)[name];
const isActive = (task: ModelTask | null): task is ModelTask => task !== null && task.state !== 'cancelled';

/** Sends a call, and compares its status, or its error code, with the expected one. */
async function expectOutcome(caller: UnreliableCaller, call: Call, expected: number | string): Promise<TestResponse> {
  const response = await caller.write(call);
  const outcome = response.status < 300 ? response.status : field(response, 'code');
  assert.equal(outcome, expected, `${call.method} ${call.path} ${JSON.stringify(call.json)}: ${response.text}`);
  return response;
}

/** Returns the result of the only item of a bulk write. Like the SDK, it sends a new request if nothing was done. */
export async function writeItem(caller: UnreliableCaller, call: Call): Promise<Readonly<Record<string, unknown>>> {
  const [item = {}] = field(await expectOutcome(caller, call, 200), 'items') as readonly Record<string, unknown>[];
  return (item.error as { readonly status: number } | undefined)?.status === 503 ? writeItem(caller, call) : item;
}

function upsert(task: ModelTask | null, value: string): { task: ModelTask; result: string } {
  if (!isActive(task)) return { task: { state: 'scheduled', value, version: 1 }, result: 'created' };
  if (task.value === value) return { task, result: 'unchanged' };
  return { task: { ...task, value, version: task.version + 1 }, result: 'changed' };
}

const ACTIONS = {
  pause: { to: 'paused', conflict: 'task_paused' },
  resume: { to: 'scheduled', conflict: 'task_not_paused' },
  cancel: { to: 'cancelled', conflict: 'task_finished' },
} as const;

/** Applies an action to the model. Returns 200, or the code with which it is refused. */
function act(task: ModelTask | null, action: keyof typeof ACTIONS): 200 | string {
  if (task === null) return 'task_not_found';
  if (task.state === 'cancelled') return 'task_finished';
  if (task.state === ACTIONS[action].to) return ACTIONS[action].conflict;
  task.state = ACTIONS[action].to;
  task.version += 1;
  return 200;
}

async function checkTask(caller: UnreliableCaller, path: string, task: ModelTask | null, valueField: string) {
  const found = await caller.read(path);
  const [state, value, version] = ['state', valueField, 'version'].map((name) => field(found, name));
  assert.deepEqual(found.status === 404 ? null : { state, value, version }, task, `GET ${path}`);
}

const keyedTask: SubjectFactory = (name, caller, random) => {
  const base = random.pick(['/v1', '/v1/namespaces/shop']);
  const path = `${base}/tasks/key:${name}`;
  let task: ModelTask | null = null;
  const drawBody = () => ({ ...TASK, name: random.pick(['a', 'b']), tags: [name] });
  const drawAction = () => random.pick(['pause', 'resume', 'cancel'] as const);

  async function put(): Promise<void> {
    const json = drawBody();
    const expected = upsert(task, json.name);
    task = expected.task;
    const response = await expectOutcome(
      caller,
      { method: 'PUT', path, json },
      expected.result === 'created' ? 201 : 200,
    );
    assert.deepEqual([response.headers['xcron-result'], field(response, 'version')], [expected.result, task.version]);
  }
  async function putInBulk(): Promise<void> {
    const body = { ...drawBody(), key: name };
    const expected = upsert(task, body.name);
    task = expected.task;
    const item = await writeItem(caller, { method: 'POST', path: `${base}/tasks/bulk`, json: { tasks: [body] } });
    assert.equal(item.result, expected.result, JSON.stringify(item));
  }
  async function create(): Promise<void> {
    const json = { ...drawBody(), key: name };
    const expected = isActive(task) ? 'key_taken' : 201;
    if (expected === 201) task = upsert(task, json.name).task;
    await expectOutcome(caller, { method: 'POST', path: `${base}/tasks`, json, headers: drawKey(random) }, expected);
  }
  async function patch(): Promise<void> {
    if (!isActive(task)) return;
    const headers = random.chance(0.5) ? { 'if-match': `"${task.version}"` } : {};
    task = upsert(task, task.value === 'a' ? 'b' : 'a').task;
    await expectOutcome(caller, { method: 'PATCH', path, json: { name: task.value }, headers }, 200);
  }
  async function actOnKey(): Promise<void> {
    const action = drawAction();
    const call: Call = action === 'cancel' ? { method: 'DELETE', path } : { method: 'POST', path: `${path}/${action}` };
    await expectOutcome(caller, call, act(task, action));
  }
  async function actOnTag(): Promise<void> {
    const action = drawAction();
    const doneMax = act(task, action) === 200 ? 1 : 0;
    const call: Call = { method: 'POST', path: `${base}/tasks/bulk/${action}`, json: { filter: { tag: name } } };
    // A copy does not count the tasks that another copy changed before its scan.
    assert.ok(Number(field(await expectOutcome(caller, call, 200), 'done')) <= doneMax);
  }
  return {
    change: () => random.pick([put, put, putInBulk, create, patch, actOnKey, actOnKey, actOnTag])(),
    check: () => checkTask(caller, path, task, 'name'),
  };
};

const keyedJob: SubjectFactory = (name, caller, random) => {
  const path = `/v1/tasks/key:shop:mail:${name}`;
  let task: ModelTask | null = null;
  return {
    async change() {
      if (random.chance(0.35))
        return void (await expectOutcome(caller, { method: 'DELETE', path }, act(task, 'cancel')));
      const at = random.pick(['2090-01-01T00:00:00.000Z', '2091-01-01T00:00:00.000Z']);
      task = upsert(task, at).task;
      const job = { app: 'shop', job: 'mail', key: name, at, request_id: drawKey(random)['idempotency-key'] };
      const item = await writeItem(caller, { method: 'POST', path: '/v1/jobs', json: { jobs: [job] } });
      assert.equal(item.next_at, at, JSON.stringify(item));
    },
    check: () => checkTask(caller, path, task, 'schedule'),
  };
};

/** Tasks without a key, which are refused while their limit does not exist. */
const limitWithTasks: SubjectFactory = (name, caller, random) => {
  let concurrency: number | undefined;
  let created = 0;
  async function changeLimit(): Promise<void> {
    const wanted = random.pick([null, 1, 2]) ?? undefined;
    const path = `/v1/cluster/${wanted === undefined ? 'remove' : 'set'}-limit`;
    const call: Call = { method: 'POST', path, json: { name, concurrency: wanted }, headers: drawKey(random) };
    assert.equal(field(await expectOutcome(caller, call, 200), 'changed'), wanted !== concurrency, path);
    concurrency = wanted;
  }
  async function create(): Promise<void> {
    const json = { ...TASK, tags: [name], limit: name };
    const call: Call = { method: 'POST', path: '/v1/tasks', json, headers: drawKey(random) };
    await expectOutcome(caller, call, concurrency === undefined ? 'limit_unknown' : 201);
    if (concurrency !== undefined) created += 1;
  }
  return {
    change: () => random.pick([changeLimit, create])(),
    async check() {
      const tasks = field(await caller.read(`/v1/tasks?tag=${name}`), 'items') as readonly unknown[];
      assert.equal(tasks.length, created, `the tasks of ${name}`);
      assert.equal(await caller.readConcurrency(name), concurrency, `the limit ${name}`);
    },
  };
};

const calendar: SubjectFactory = (name, caller, random) => {
  const path = `/v1/calendars/${name}`;
  let day: string | undefined;
  return {
    async change() {
      const wanted = random.pick([null, '2030-01-01', '2030-01-02']) ?? undefined;
      if (wanted !== undefined) await expectOutcome(caller, { method: 'PUT', path, json: [wanted] }, 200);
      else {
        // A copy finds nothing to remove if the node of the first one failed before it recorded its response.
        const { status } = await caller.write({ method: 'DELETE', path });
        assert.ok(status === 404 || (status === 200 && day !== undefined), `DELETE ${path}: ${status}`);
      }
      day = wanted;
    },
    check: async () => assert.deepEqual(field(await caller.read(path), 'days'), day && [day], `GET ${path}`),
  };
};

/** The SDKs send an idempotency key beside the request id. Other clients may not. */
const drawKey = (random: Random): Readonly<Record<string, string>> =>
  random.chance(0.5) ? { 'idempotency-key': `key-${random.next()}` } : {};

export const SUBJECTS = [keyedTask, keyedTask, keyedTask, keyedJob, limitWithTasks];
/** A process serializes the writes of a calendar. Simulated nodes share theirs, so a crash would block the others. */
export const SUBJECTS_WITHOUT_CRASHES = [...SUBJECTS, calendar];
