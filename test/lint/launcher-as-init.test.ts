import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { type TestContext, test } from 'node:test';
import { createLauncherProject, SATISFIED_ENGINES } from './launcher-project.ts';

const AS_INIT = ['unshare', '--pid', '--fork', '--kill-child'];
const skip = spawnSync('env', [...AS_INIT, 'true']).status !== 0 && 'a PID namespace needs root and unshare';

/** Runs a command that receives a signal, and exits with 0 if it survives. Returns the exit code or fatal signal. */
function runWithSignal(t: TestContext, wrap: readonly string[], command: string, signal: string, handler = '') {
  const project = createLauncherProject(t, SATISFIED_ENGINES);
  project.markInstalled();
  project.write(
    'src/cli/main.ts',
    `${handler};
    process.kill(process.pid, '${signal}');
    for (let turn = 0; turn < 10; turn += 1) await new Promise(setImmediate);`,
  );
  const options = { cwd: project.root, env: { PATH: process.env.PATH } };
  const ended = spawnSync('env', [...wrap, process.execPath, 'src/cli/xcron.mjs', command], options);
  return ended.signal ?? ended.status;
}

for (const command of ['serve', 'cron', 'doctor'])
  test(`as PID 1, ${command} exits on a stop signal that it does not handle yet`, { skip }, (t) => {
    assert.equal(runWithSignal(t, AS_INIT, command, 'SIGTERM'), 143);
    assert.equal(runWithSignal(t, AS_INIT, command, 'SIGINT'), 130);
  });

test('as PID 1, the handler of a command decides, and can raise the signal again', { skip }, (t) => {
  const runWithHandler = (body: string) =>
    runWithSignal(t, AS_INIT, 'serve', 'SIGTERM', `process.once('SIGTERM', () => { ${body} })`);
  assert.equal(runWithHandler('process.exitCode = 7'), 7);
  assert.equal(runWithHandler('process.kill(process.pid)'), 143);
});

test('with another PID, the signal itself ends the process', (t) => {
  assert.equal(runWithSignal(t, [], 'serve', 'SIGTERM'), 'SIGTERM');
});
