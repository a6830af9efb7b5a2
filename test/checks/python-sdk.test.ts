import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { after, before, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { runClientTestSuite } from '../client/client-suite-runner.ts';
import { extractCodeBlocks } from '../e2e/docs-commands.ts';
import { captureChildOutput, startNodeProcess } from '../harness/node-process.ts';
import { until } from '../harness/wait.ts';
import { ROOT } from '../support/project-files.ts';
import { runDjangoGuide } from './django-guide.ts';
import { hasVenv } from './python.ts';

/** Lints the Python SDK, installs it outside the checkout as its guide says, and runs the guide's application. */
const PAGE = readFileSync(join(ROOT, 'docs/python-sdk.md'), 'utf8');
const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const [installCommands = '', workCommand = ''] = extractCodeBlocks(PAGE).map(({ source }) => source.trim());
const skip = !hasVenv && 'python3-venv is not installed';

const folder = mkdtempSync(join(tmpdir(), 'xcron-python-'));
const clone = join(folder, 'clone');
const sdk = join(clone, 'clients', 'python');
const bin = join(folder, 'venv', 'bin');
const env = {
  // Inside a git hook, the GIT_ variables would point git at the checkout.
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(GIT_|XCRON_|PYTHONPATH)/.test(name))),
  PATH: `${bin}${delimiter}${process.env.PATH}`,
  PIP_REQUIRE_VIRTUALENV: 'true',
  CLONE: clone,
  REPOSITORY_URL: pathToFileURL(clone).href,
};

/** In strict mode, mypy reports an `ignore` comment whose line has no such error. */
const MISUSE = `import clinic, xcron
clinic.remind.enqueue("Ada")  # type: ignore[arg-type]
clinic.remind.schedule(clinic.Reminder("Ada"), dealy=5)  # type: ignore[call-arg]
clinic.remind.enqueue_many([clinic.Reminder("Ada"), xcron.JobItem(clinic.Reminder("Alan"), delay=5)])
clinic.remind.enqueue_many([xcron.JobItem("Ada")])  # type: ignore[arg-type]
clinic.app.job(retyr={})  # type: ignore[call-overload]
`;

const PRODUCER = `from datetime import UTC, datetime
import clinic
clinic.book("7", "Grace", "2099-03-01T10:00:00Z")
clinic.book("8", "Alan", "2099-03-01T10:00:00Z")
assert clinic.cancel("8")
clinic.book("7", "Ada", datetime.now(UTC)).result(120)
assert clinic.app.client.run("key:clinic:report")["timezone"] == "Europe/London"
`;

function run(command: string, cwd = folder): string {
  const { status, stdout, stderr } = spawnSync('bash', ['--norc', '-ec', command], { cwd, env, encoding: 'utf8' });
  assert.equal(status, 0, `${command}\n${stdout}${stderr}`);
  return stdout;
}

function readExample(file: string): string {
  const source = PAGE.split(`\`${file}\`:\n\n\`\`\`python\n`)[1]?.split('```')[0];
  assert.ok(source, `the page has no ${file}`);
  return source;
}

before(() => {
  if (skip) return;
  cpSync(join(ROOT, 'clients', 'python'), sdk, { recursive: true });
  const git = 'git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false';
  run(`git init -q; git add .; ${git} commit -qm SDK`, clone);
  run('python3 -m venv venv; pip -q install --no-compile -r "$CLONE/clients/python/requirements-dev.txt"');
  for (const file of ['clinic.py', 'worker.py']) writeFileSync(join(folder, file), readExample(file));
  writeFileSync(join(folder, 'misuse.py'), MISUSE);
  writeFileSync(join(folder, 'producer.py'), PRODUCER);
});
after(() => removeOwn(folder));

test('the SDK passes ruff and mypy', { skip }, () => {
  run('ruff check .; ruff format --diff .; mypy --strict .', sdk);
});

test('jobs validate their payloads with Pydantic', { skip }, (t) =>
  runClientTestSuite(t, 'python', join(bin, 'python'), '-B', 'test_pydantic.py'),
);

test('the Django backend runs tasks', { skip }, async (t) => {
  // Django stays out of the other environment, where the SDK must pass mypy without it.
  run('python3 -m venv django-venv; django-venv/bin/pip -q install --no-compile django==6.1.4');
  for (const file of ['test_django.py', 'test_django_connections.py'])
    await runClientTestSuite(t, 'python', join(folder, 'django-venv', 'bin', 'python'), '-B', file);
  await t.test('with the settings and the token of its guide', (t) =>
    runDjangoGuide(t, join(folder, 'django-venv', 'bin', 'python')),
  );
});

test('the sample application has at most 20 lines', () => {
  assert.ok(readExample('clinic.py').trimEnd().split('\n').length <= 20);
});

for (const [at, install] of installCommands.split('\n').entries())
  test(`after ${install}, mypy finds the types and the sample application runs`, { skip }, async (t) => {
    run(`pip -q uninstall -y xcron; ${install}`);
    // pip shows 1.2.3-rc.1 as 1.2.3rc1.
    assert.match(run('pip show xcron'), new RegExp(`^Version: ${version.replace('-rc.', 'rc')}$.*^Requires: *$`, 'ms'));
    run('mypy --strict clinic.py worker.py misuse.py producer.py');
    const node = await startNodeProcess(join(folder, `node-${at}`));
    t.after(() => node.kill('SIGKILL'));
    const worker = spawn('bash', ['--norc', '-c', `exec 2>&1; exec ${workCommand}`], {
      cwd: folder,
      env: { ...env, XCRON_URL: node.url },
    });
    t.after(() => worker.kill('SIGKILL'));
    const { output, ended } = captureChildOutput(worker);
    run(`XCRON_URL=${node.url} python producer.py`);
    await until(() => output().includes('writing the report'), output);
    worker.kill('SIGTERM');
    assert.equal(await ended, 0);
    assert.match(output(), /^.* starting a worker for clinic .*\nreminding Ada\nwriting the report\n$/);
  });
