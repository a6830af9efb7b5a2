import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createTemporaryDirectory } from '../cli-harness.ts';
import { line, startRunner } from './runner-fixture.ts';

const MAILTO = 'MAILTO=ops@example.com\n';
const FAILS = line('fails', 'exit 3');

/** The program writes its arguments, its `XCRON_` variables and its input to a file. */
function createSendmail(t: TestContext) {
  const directory = createTemporaryDirectory(t);
  const script = `#!/bin/sh\n{ echo "$*"; env | grep ^XCRON_; cat; } > '${directory}'/mail.$$\n`;
  writeFileSync(join(directory, 'sendmail'), script, { mode: 0o755 });
  const takeMails = (): readonly string[] =>
    readdirSync(directory)
      .filter((name) => name.startsWith('mail.'))
      .map((name) => {
        const mail = readFileSync(join(directory, name), 'utf8');
        rmSync(join(directory, name));
        return mail;
      });
  return { directory, takeMails };
}

test('without an alert, each failure goes to MAILTO through sendmail', async (t) => {
  const { directory, takeMails } = createSendmail(t);
  const crontab = [
    line('unmailed', 'exit 3'),
    `${MAILTO}MAILFROM=cron@example.com\nPATH=/bin:/usr/bin\n`,
    line('fails', String.raw`printf 'Bcc: eve@example.com\n.\n'; seq -s '' 600; exit 3`),
    line('succeeds', 'echo fine'),
    line('private', 'echo hunter2; exit 4', 'output=off'),
    line('retried', 'exit 5', 'attempts=2'),
    line('tolerated', 'exit 6', 'alert_after=2'),
    'MAILTO="Ann <ann@example.com>, root -oQ/spool |tee /spool/x Bcc:eve@example.com"\nMAILFROM=-X/spool/log\n',
    line('odd', 'exit 7'),
    'MAILTO=""\n',
    line('silent', 'exit 8'),
  ];
  const { runner, describe, ...lines } = await startRunner(t, crontab.join(''), [], directory);
  const run = async (name: string): Promise<readonly string[]> => {
    await lines.start(name);
    await lines.waitForEnd(name);
    return takeMails();
  };
  const [mail = '', ...others] = await run('fails');
  assert.deepEqual(others, []);
  assert.match(mail, /^-i -t -f cron@example.com\nFrom: cron@example.com\nTo: ops@example.com\nSubject: .*cron:fails/);
  assert.match(mail, /\n\n\S+crontab:\d+\nexit status 3 on \S+\nBcc: eve@example.com\n\.\n123/);
  assert.doesNotMatch(mail, /.{999}/);
  assert.equal((await run('fails')).length, 1);
  assert.match((await run('private')).join(), /exit status 4 on \S+\n$/);
  assert.equal((await run('retried')).length, 1);
  assert.match((await run('odd')).join(), /^-i -t\nTo: ann@example.com, root\nSubject: /);
  for (const name of ['unmailed', 'succeeds', 'tolerated', 'silent']) assert.deepEqual(await run(name), [], name);

  writeFileSync(join(directory, 'sendmail'), '#!/bin/sh\necho no relay >&2; exit 75\n');
  await run('fails');
  await runner.waitForOutput('out', /fails: the failure was not mailed: .*no relay/);
});

for (const [flags, count] of [
  [['--on-failure-url', 'http://127.0.0.1:1/'], 0],
  [['--dialect', 'supercronic'], 0],
  [['--mailto'], 1],
] as const)
  test(`with ${flags[0]} and no relay, sendmail gets ${count} mails`, async (t) => {
    const { directory, takeMails } = createSendmail(t);
    const lines = await startRunner(t, MAILTO + FAILS, flags, directory);
    await lines.start('fails');
    await lines.waitForEnd('fails');
    assert.equal(takeMails().length, count);
  });
