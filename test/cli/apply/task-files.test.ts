import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { parseTaskFile } from '../../../src/cli/apply/task-files.ts';

function parseTasks(file: string, text: string, set: string | null = null) {
  const read = parseTaskFile(file, text, set);
  assert.ok(read.ok, JSON.stringify(read));
  return read.value.tasks;
}

function parseErrors(file: string, text: string): readonly string[] {
  const read = parseTaskFile(file, text, null);
  assert.equal(read.ok, false, 'the file was accepted');
  return read.ok ? [] : read.error;
}

const EXPECTED_TASKS = [
  {
    key: 'nightly',
    schedule: '*/5 * * * *',
    callback: { url: 'http://127.0.0.1:9/a', body: { kind: 'nightly' } },
  },
];

describe('parseTaskFile reads the same task from every supported format', () => {
  const files: readonly (readonly [name: string, text: string])[] = [
    [
      'list.yaml',
      '- key: nightly\n  schedule: "*/5 * * * *"\n  callback:\n    url: http://127.0.0.1:9/a\n    body:\n      kind: nightly\n',
    ],
    [
      'unquoted.yml',
      '- key: nightly\n  schedule: */5 * * * *  # often\n  callback: {url: "http://127.0.0.1:9/a", body: {kind: nightly}}\n',
    ],
    [
      'tasks.json',
      '{"tasks":[{"key":"nightly","schedule":"*/5 * * * *","callback":{"url":"http://127.0.0.1:9/a","body":{"kind":"nightly"}}}]}',
    ],
    [
      'tabs.json',
      '[\n\t{\n\t\t"key": "nightly",\n\t\t"schedule": "*/5 * * * *",\n\t\t"callback": {"url": "http://127.0.0.1:9/a", "body": {"kind": "nightly"}}\n\t}\n]',
    ],
    [
      'old-mac.json',
      '[\r {"key": "nightly", "schedule": "*/5 * * * *",\r  "callback": {"url": "http://127.0.0.1:9/a", "body": {"kind": "nightly"}}}\r]\r',
    ],
    [
      'chat.yaml',
      '```yaml\ntasks:\n  - key:\u00a0nightly\n    schedule: */5 * * * *\n    callback: {url: "http://127.0.0.1:9/a", body: {kind: nightly}}\n```\n',
    ],
    [
      'tasks.toml',
      '[[tasks]]\nkey = "nightly"\nschedule = "*/5 * * * *"\n[tasks.callback]\nurl = "http://127.0.0.1:9/a"\nbody = { kind = "nightly" }\n',
    ],
    [
      '-',
      '[[tasks]]\nkey = "nightly"\nschedule = "*/5 * * * *"\ncallback = { url = "http://127.0.0.1:9/a", body = { kind = "nightly" } }\n',
    ],
    [
      'documents.yaml',
      '---\nkey: nightly\nschedule: "*/5 * * * *"\ncallback: {url: "http://127.0.0.1:9/a", body: {kind: nightly}}\n---\n',
    ],
    [
      'defaults.yaml',
      'defaults:\n  callback: {url: "http://127.0.0.1:9/a"}\ntasks:\n  - key: nightly\n    schedule: "*/5 * * * *"\n    callback: {body: {kind: nightly}}\n',
    ],
  ];
  for (const [name, text] of files) {
    test(name, () => {
      const tasks = parseTasks(name, text).map(({ json }) => JSON.parse(json) as unknown);
      assert.deepEqual(tasks, EXPECTED_TASKS);
    });
  }
});

describe('parseTaskFile with pasted YAML', () => {
  const expected = {
    key: 'a',
    schedule: '0 9 * * *',
    max_runs: 5,
    callback: { url: 'http://127.0.0.1:9/a', body: { kind: 'x y' } },
  };
  const clean = [
    '- key: a',
    '  schedule: 0 9 * * *',
    '  max_runs: 5',
    '  callback:',
    '    url: http://127.0.0.1:9/a',
    '    body:',
    '      kind: x y',
    '',
  ].join('\n');
  const read = (text: string, file = 'a.yaml') => JSON.parse(parseTasks(file, text)[0]?.json ?? '');
  for (const [name, space] of [
    ['no-break spaces', '\u00a0'],
    ['narrow no-break spaces', '\u202f'],
    ['ideographic spaces', '\u3000'],
  ] as const)
    test(`the YAML parser treats ${name} as whitespace next to YAML syntax, but preserves them between words`, () => {
      const withInnerSpace = { ...expected, callback: { ...expected.callback, body: { kind: `x${space}y` } } };
      assert.deepEqual(read(clean.replaceAll(': ', `:${space}`)), expected);
      assert.deepEqual(read(clean.replace(/^ +/gm, (indent) => space.repeat(indent.length))), expected);
      assert.deepEqual(read(clean.replace(/(?<=.)$/gm, space)), expected);
      assert.deepEqual(read(clean.replace('- ', `-${space}`)), expected);
      assert.deepEqual(read(clean.replace('x y', `x${space}y`)), withInnerSpace);
      assert.deepEqual(read(clean.replace('x y', `"x${space}y"`)), withInnerSpace);
      const flow = `- {key: a, schedule: "0 9 * * *", max_runs:${space}5, callback: {url: "http://127.0.0.1:9/a",${space}body: {kind: x y}}}`;
      assert.deepEqual(read(flow), expected);
    });
  test('zero-width characters are stripped from YAML keys and values', () => {
    assert.deepEqual(read(clean.replaceAll(': ', ':\u200b ').replace('- ', '- \u2060')), expected);
  });
  test('the task file parser reports the line number of a no-break space that it cannot replace with a normal space', () => {
    const text = clean.replace('x y', 'costs:\u00a05');
    assert.match(parseErrors('a.yaml', text)[0] ?? '', /^a\.yaml:7: a no-break space \(U\+00A0\), .* quotation marks$/);
    assert.equal(read(clean.replace('x y', '"costs:\u00a05"')).callback.body.kind, 'costs:\u00a05');
    assert.equal(read(clean.replace('x y', 'costs\u00a0:\u00a05')).callback.body.kind, 'costs\u00a0:\u00a05');
  });
  test('the task file parser ignores a Markdown code fence around the file, and reports other stray backticks as errors', () => {
    for (const [start, end] of [
      ['```yaml', '```'],
      ['\n```', '```\n\n'],
      ['~~~ yaml title="tasks.yaml"', '~~~'],
      ['```yml', ''],
      ['# `tasks.yaml`\n---\n```', '```'],
    ])
      assert.deepEqual(read(`${start}\n${clean}${end}`), expected);
    assert.deepEqual(read(`  \`\`\`\n${clean.replace(/^(?=.)/gm, '  ')}  \`\`\``), expected);
    const json = JSON.stringify([expected]);
    assert.deepEqual(read(`\`\`\`json\r\n${json}\r\n\`\`\``, 'a.json'), expected);
    assert.match(
      parseErrors('-', `\`\`\`\n${json.replace('5', '5 // a')}\n\`\`\``)[0] ?? '',
      /:2:\d+: this is not JSON: a comment/,
    );
    assert.match(
      parseErrors('a.yaml', `Here it is:\n\`\`\`\n${clean}`)[0] ?? '',
      /^a\.yaml:2: this line is a Markdown code fence/,
    );
    assert.match(
      parseErrors('a.yaml', clean.replace('key: a', 'key: `a`'))[0] ?? '',
      /^a\.yaml:1: unexpected backtick/,
    );
  });
  test('a code fence inside a YAML string is preserved', () => {
    const text = clean.replace('kind: x y', 'kind: |\n        ```\n        x:\u00a0y\n        ```');
    assert.equal(read(text).callback.body.kind, '```\nx:\u00a0y\n```\n');
  });
});

test('a callback body that is written as JSON in a task file is sent verbatim', () => {
  const body = '{"b": 1.0, "a": 289057701458138645}';
  const [task] = parseTasks(
    'a.yaml',
    `- key: a\n  schedule: "@daily"\n  callback:\n    url: http://127.0.0.1:9/\n    body: ${body}\n`,
  );
  assert.ok(task?.json.endsWith(`"body":${body}}}`), task?.json);
});

test('a task file may give a Unix timestamp as a number, and long numbers stay exact', () => {
  const [task] = parseTasks(
    'a.yaml',
    '- key: a\n  schedule: 1798761605\n  callback: {url: http://127.0.0.1:9/, body: {id: 289057701458138645, x: y}}\n',
  );
  assert.match(task?.json ?? '', /"schedule":"1798761605"/);
  assert.match(task?.json ?? '', /"id":289057701458138645/);
});

test('the task set name becomes a tag on each task, and --set overrides the name in the file', () => {
  const text = 'set: billing\ntasks:\n  - key: a\n    tags: [x]\n    schedule: "@daily"\n';
  assert.match(parseTasks('a.yaml', text)[0]?.json ?? '', /"tags":\["x","set:billing"\]/);
  assert.match(parseTasks('a.yaml', text, 'other')[0]?.json ?? '', /"tags":\["x","set:other"\]/);
});

test('a parsed task reports the line number of a field, or its own first line if the field is missing', () => {
  const [task] = parseTasks('a.yaml', '- key: a\n  schedule: "@daily"\n  callback:\n    url: nowhere\n');
  assert.equal(task?.locate('/callback/url'), 'a.yaml:4');
  assert.equal(task?.locate('/timezone'), 'a.yaml:1');
  const [, second] = parseTasks('a.toml', '[[tasks]]\nkey = "a"\n\n[[tasks]]\nkey = "b"\nschedule = "x"\n');
  assert.equal(second?.locate('/schedule'), 'a.toml:6');
});

describe('parseTaskFile reports each error with its line number', () => {
  const invalidCases: readonly (readonly [text: string, problem: RegExp])[] = [
    ['- schedule: "@daily"\n', /^a\.yaml:1: the task needs a "key"/],
    ['- key: a\n- 5\n', /^a\.yaml:2: a task must be an object with fields/],
    ['- key: a\n  schedule: b: c\n', /^a\.yaml:2: /],
    ['- key: a\n\tschedule: "@daily"\n', /^a\.yaml:2: the line begins with a tab/],
    ['task: []\ntasks: []\n', /"task" is not a known top-level field; allowed: namespace, set, defaults, tasks/],
    ['tasks: 5\n', /^a\.yaml:1: "tasks" must be a list/],
    ['- key:a\n  schedule: "@daily"\n', /^a\.yaml:1: .* no space after the colon/],
    ['- &a [x, x, x]\n- *b\n', /^a\.yaml: .*b$/],
  ];
  for (const [text, problem] of invalidCases)
    test(JSON.stringify(text), () => assert.match(parseErrors('a.yaml', text)[0] ?? '', problem));
  test('an unquoted TOML string is reported with its line number and a hint', () =>
    assert.match(parseErrors('a.toml', '[[tasks]]\nkey = nightly\n')[0] ?? '', /^a\.toml:2: .*quotation marks/));
});

test('the task file parser rejects a Kubernetes manifest, naming its kind, and suggests xcron task import for a CronJob', () => {
  const cronJob = 'apiVersion: batch/v1\nkind: CronJob\nmetadata:\n  name: a\nspec:\n  schedule: */5 * * * *\n';
  const problems = parseErrors('a.yaml', `${cronJob}---\napiVersion: v1\nkind: ConfigMap\n`);
  assert.match(problems[0] ?? '', /^a\.yaml:1: this is a Kubernetes CronJob: "xcron task import"/);
  assert.match(problems[1] ?? '', /^a\.yaml:8: this is a Kubernetes ConfigMap, not a task/);
  const list = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [{ apiVersion: 'batch/v1', kind: 'CronJob' }] });
  assert.match(parseErrors('a.json', list)[0] ?? '', /^a\.json:1: this is a Kubernetes CronJob/);
});

test('a task file with almost-valid JSON is rejected instead of being parsed as YAML', () => {
  const task = (body: string) =>
    `[{"key": "a",\n"schedule": "@daily", "callback": {"url": "http://127.0.0.1:9/", "body": ${body}}}]`;
  const invalidCases = [
    ['{"batch": 50 // at most 100\n}', /^a\.json:2:\d+: this is not JSON: a comment/],
    ['{"limit": NaN}', /^a\.json:2:\d+: this is not JSON: a value that JSON does not have/],
    ['{"owner": None}', /^a\.json:2:\d+: this is not JSON: a Python value/],
    ['[00742]', /^a\.json:2:\d+: this is not JSON: a number/],
  ] as const;
  for (const [body, problem] of invalidCases) {
    assert.match(parseErrors('a.json', task(body))[0] ?? '', problem);
    assert.match(parseErrors('-', task(body))[0] ?? '', /^standard input:2:\d+: this is not JSON/);
  }
  assert.match(parseErrors('a.json', task('1, "url": ""'))[0] ?? '', /^a\.json:2: .*unique/);
});

test('body_json holds a callback body that the file format cannot represent', () => {
  const bodyOf = (file: string, text: string) => /"body":(.*)\}\}$/s.exec(parseTasks(file, text)[0]?.json ?? '')?.[1];
  const toml = '[[tasks]]\nkey = "a"\nschedule = "@daily"\n[tasks.callback]\nurl = "http://127.0.0.1:9/"\n';
  assert.equal(bodyOf('a.toml', `${toml}body_json = '{"a": null, "b": 1.0}'\n`), '{"a": null, "b": 1.0}');
  assert.match(
    parseErrors('a.toml', `${toml}body_json = '{"a": nothing}'\n`)[0] ?? '',
    /^a\.toml:\d: callback\.body_json must be JSON: a word without quotation marks/,
  );
  const defaults = 'defaults:\n  callback: {body_json: "1.0"}\ntasks:\n  - key: a\n    callback: ';
  assert.equal(bodyOf('a.yaml', `${defaults}{url: x}\n`), '1.0');
  assert.equal(bodyOf('a.yaml', `${defaults}{url: x, body: {own: yes}}\n`), '{"own":"yes"}');
});
