import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { extractCodeBlocks } from '../e2e/docs-commands.ts';
import { waitFor } from '../harness/wait.ts';
import { readProjectFile } from '../support/project-files.ts';
import { ensurePackage } from './built-package.ts';
import { buildDebianImage, imageSkipReason } from './systemd/debian-image.ts';
import { bootVirtualMachine, type VirtualMachine, WAIT_TIMEOUT_S } from './systemd/virtual-machine.ts';

/** Runs both units of ops/systemd under a real systemd, with the commands of the manual. The tests run in order. */

const BLOCKS = ['docs/install.md', 'docs/crontabs.md'].flatMap((page) =>
  extractCodeBlocks(readProjectFile(page)).map(({ source }) => source),
);
/** Returns the first block of the manual that contains the text. */
const manual = (text: string): string =>
  BLOCKS.find((block) => block.includes(text)) ?? assert.fail(`no block of the manual contains ${text}`);

/** More than the five starts that systemd allows by default. */
const RESTARTS = 8;
const NEVER = '0 0 29 2 *';
const CRONTAB = `@reboot root echo booted >> /root/boots
# xcron: name=hello
${NEVER} root echo hello >> /root/hello
# xcron: name=hog
${NEVER} root exec tail /dev/zero
# xcron: name=long
${NEVER} root touch /root/long; until [ -e /root/go ]; do sleep 2; done; rm /root/long /root/go
`;
/** `dump` lasts until `tick` has been due in the shutdown, whether it then starts or not. */
const SHUTDOWN_LINES = `# xcron: name=tick
* * * * * root systemctl is-system-running >> /root/ticks || true
# xcron: name=dump
${NEVER} root touch /root/dump; until grep -q stopping /root/ticks || journalctl -b -u xcron-cron | grep -q 'machine shuts down'; do sleep 5; done; ls /run/database > /root/dump
`;
const DATABASE_UNIT = `[Service]
RemainAfterExit=yes
ExecStart=touch /run/database
ExecStop=rm /run/database
`;

/** Uses only the shell, because the CLI starts slowly under emulation. */
function toRequestCommand(method: string, path: string, token?: string): string {
  const authorization = token === undefined ? '' : `authorization: Bearer ${token}\\r\\n`;
  const head = `${method} ${path} HTTP/1.0\\r\\nhost: 127.0.0.1:8000\\r\\n${authorization}\\r\\n`;
  return `{ printf "${head}" >&3; cat <&3; } 3<> /dev/tcp/127.0.0.1/8000`;
}

interface Run {
  readonly state: string;
  readonly scheduled_at: string;
  readonly attempts: readonly { readonly result: string }[];
}

describe('the units under systemd', { skip: imageSkipReason() }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-systemd-'));
  let machine: VirtualMachine;

  before(async () => {
    const install = manual('npm ci').split('\n');
    const isLink = (command: string): boolean => command.startsWith('ln ');
    const unpack = install.filter((command) => !isLink(command)).join('\n');
    const image = buildDebianImage(folder, unpack.replace(/dist\/\S+\.tgz/, ensurePackage()));
    machine = await bootVirtualMachine(image);
    await machine.run([install[0], ...install.filter(isLink)].join('\n'));
  });
  after(async () => {
    await machine?.stop();
    removeOwn(folder);
  });

  const append = (path: string, text: string) => machine.run(`cat >> ${path} <<'EOF'\n${text}EOF`);
  const show = (unit: string, property: string) => machine.run(`systemctl show --value --property ${property} ${unit}`);
  const restartOften = (unit: string) => machine.run(`for _ in $(seq ${RESTARTS}); do systemctl restart ${unit}; done`);

  const waitUntilReady = () => machine.waitUntil(`${toRequestCommand('GET', '/readyz')} | grep -q '^HTTP/1.1 200'`);
  async function requestJson(method: string, path: string, token?: string): Promise<string> {
    const response = await machine.run(toRequestCommand(method, path, token));
    assert.match(response, /^HTTP\/1\.1 20/);
    return response.slice(response.indexOf('\r\n\r\n'));
  }

  describe('xcron-cron.service', () => {
    const request = (method: string, line: string, action: string) =>
      requestJson(method, `/v1/tasks/key:cron:${line}/${action}`, '$(cat /var/lib/xcron-cron/api-token)');
    const startLine = (line: string) => request('POST', line, 'run');
    const waitForLog = (pattern: string) =>
      machine.run(`grep -q '${pattern}' <(timeout ${WAIT_TIMEOUT_S} journalctl -b -u xcron-cron --follow --lines all)`);
    async function assertLineRuns(): Promise<void> {
      await waitUntilReady();
      await machine.run('rm -f /root/hello');
      await startLine('hello');
      await machine.waitUntil('[ -e /root/hello ]');
    }

    // The other unit needs the port.
    after(() => machine.run('systemctl disable --no-reload --now xcron-cron'));

    test('starts as the manual installs it, without an environment file', async () => {
      await machine.run('mkdir /etc/xcron');
      await append('/etc/xcron/crontab', CRONTAB);
      await machine.run(manual('enable --now xcron-cron'));
      await waitForLog('registered as cron:long');
      await assertLineRuns();
      assert.equal(await show('network-online.target', 'ActiveState'), 'active');
    });

    test('survives a reload just after a start', async () => {
      await machine.run('systemctl restart xcron-cron; systemctl reload xcron-cron');
      await assertLineRuns();
    });

    test('survives many restarts, and runs @reboot once', async () => {
      await restartOften('xcron-cron');
      await assertLineRuns();
      assert.equal(await machine.run('cat /root/boots'), 'booted');
    });

    test('goes on with its other lines when a command runs out of memory', async () => {
      const pid = await show('xcron-cron', 'MainPID');
      await startLine('long');
      await machine.waitUntil('[ -e /root/long ]');
      await startLine('hog');
      await waitForLog('hog: signal SIGKILL');
      await waitForLog('killed by the OOM killer');
      await machine.run('touch /root/go');
      await waitForLog('long: exit status 0');
      await assertLineRuns();
      assert.equal(await show('xcron-cron', 'MainPID'), pid);
    });

    test('reloads the crontab without a restart', async () => {
      const pid = await show('xcron-cron', 'MainPID');
      await append('/etc/xcron/crontab', SHUTDOWN_LINES);
      // Without a final newline, only the signal reloads the file.
      await machine.run('truncate --size -1 /etc/xcron/crontab; systemctl reload xcron-cron');
      await waitForLog('registered as cron:dump');
      assert.equal(await show('xcron-cron', 'MainPID'), pid);
    });

    test('starts no line in a reboot, keeps the service of a running one, and loses no run', async () => {
      await append('/etc/systemd/system/postgresql.service', DATABASE_UNIT);
      await machine.run(`${manual('After=postgresql.service')}systemctl start postgresql; touch /root/ticks`);
      await startLine('dump');
      await machine.waitUntil('[ -e /root/dump ]');
      // Just after a tick, so that none is between the runner's question to systemd and its own.
      await machine.waitUntil('[ -s /root/ticks ] && [ $(date +%-S) -ge 20 ] && [ $(date +%-S) -lt 40 ]');
      await machine.reboot();
      assert.doesNotMatch(await machine.run('cat /root/ticks'), /stopping/);
      assert.equal(await machine.run('cat /root/dump'), '/run/database');
      await assertLineRuns();
      await waitForLog('tick: exit status 0');
      assert.equal(await machine.run('cat /root/boots'), 'booted\nbooted');

      // The returned run starts after the boot. It is missed if the line is due again by then, or after five minutes.
      const findReturned = async (): Promise<Run> => {
        const { items } = JSON.parse(await request('GET', 'tick', 'executions')) as { items: Run[] };
        const returned = items.findLast(({ attempts }) => attempts.some(({ result }) => result === 'withheld'));
        return returned ?? assert.fail(JSON.stringify(items));
      };
      const returned = await waitFor(
        async () => {
          const run = await findReturned();
          return run.state !== 'running' && run;
        },
        () => 'the returned run has not ended',
      );
      if (returned.state === 'skipped') {
        const missed = await requestJson('GET', '/v1/missed', '$(cat /var/lib/xcron-cron/api-token)');
        assert.ok(missed.includes(`"${returned.scheduled_at}"`), missed);
      } else assert.match(JSON.stringify(returned), returned.state === 'failed' ? /given_up/ : /"state":"succeeded"/);
    });
  });

  describe('xcron.service', () => {
    test('starts as the manual installs it', async () => {
      await machine.run(manual('xcron.env.example').replace('xcron wait', 'xcron wait --timeout 10m'));
      await machine.run(manual('xcron task create').split('\n').slice(0, 2).join('\n'));
    });

    for (const directory of ['/var/backups/xcron', '/srv/xcron-backups'])
      test(`writes backups to ${directory}`, async () => {
        await machine.run(manual(`XCRON_BACKUP_TO=${directory}`));
        await machine.waitUntil(`ls ${directory}/xcron-*.backup`);
      });

    test('survives many restarts, without its environment file', async () => {
      await machine.run('rm /etc/xcron/xcron.env');
      await restartOften('xcron');
      await waitUntilReady();
    });

    test('returns with its task after a reboot', async () => {
      await machine.reboot();
      await waitUntilReady();
      assert.match(await requestJson('GET', '/v1/tasks'), /"first"/);
    });
  });
});
