/** Hosts on a bridge. Only a process that has a network namespace of its own may use this module. */
import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, statSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { until } from '../../harness/wait.ts';

const BRIDGE = 'bridge0';
const SUBNET = '10.108.0';
/** The address of this process, which is the operator's machine and the target of callbacks. */
export const OPERATOR_ADDRESS = `${SUBNET}.254`;

export const formatHostAddress = (number: number): string => `${SUBNET}.${number}`;

export interface Host {
  readonly address: string;
  /** The command that runs its arguments on this host. */
  readonly enter: readonly string[];
  /** Drops all packets of the host without notifying either side, as a broken switch does. */
  cutOff(): void;
  reconnect(): void;
}

const ip = (command: string, enter: readonly string[] = []): string =>
  execFileSync('env', [...enter, 'ip', ...command.split(' ')], { encoding: 'utf8' });

export function createBridge(): void {
  assert.equal(ip('-oneline address').trim(), '', 'this process needs a new network namespace');
  ip('link set lo up');
  ip(`link add ${BRIDGE} address 02:00:00:00:01:08 type bridge`);
  ip(`address add ${OPERATOR_ADDRESS}/24 dev ${BRIDGE}`);
  ip(`link set ${BRIDGE} up`);
}

/** The host's namespace has no name, so it disappears with its last process. */
export async function createHost(number: number): Promise<Host> {
  const holder = spawn('unshare', ['--net', 'sh', '-c', 'echo; exec sleep infinity'], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  await once(holder.stdout, 'data');
  const address = formatHostAddress(number);
  const port = `port${holder.pid}`;
  const enter = ['nsenter', '--net', '--target', String(holder.pid)];
  ip(`link add ${port} type veth peer name eth0 netns ${holder.pid}`);
  ip(`link set ${port} master ${BRIDGE} up`);
  for (const command of ['link set lo up', `address add ${address}/24 dev eth0`, 'link set eth0 up'])
    ip(command, enter);
  return {
    address,
    enter,
    cutOff: () => void ip(`link set ${port} nomaster`),
    reconnect: () => void ip(`link set ${port} master ${BRIDGE}`),
  };
}

/** Starts a program in a process group of its own, and appends its output to `logFile`. */
export function startOn(host: Host, command: readonly string[], cwd: string, logFile: string): ChildProcess {
  const log = openSync(logFile, 'a');
  const child = spawn('env', [...host.enter, ...command], { cwd, detached: true, stdio: ['ignore', log, log] });
  closeSync(log);
  return child;
}

/** Runs a script on a host, or else on the operator's machine. */
export async function runShell(script: string, cwd: string, host?: Host): Promise<{ code: number; output: string }> {
  const command = [...(host?.enter ?? []), 'bash', '--norc', '-ec', `exec 2>&1\n${script}`];
  const child = spawn('env', command, { cwd, stdio: ['ignore', 'pipe', 'ignore'] });
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'exit')]);
  return { code, output };
}

/** Records all packets on the bridge. The result ends the capture, and gives the packets of any port. */
export async function startCapture(file: string): Promise<() => Promise<(port: number) => Buffer>> {
  const logFile = `${file}.log`;
  const flags = ['-i', BRIDGE, '--immediate-mode', '--buffer-size=262144', '-w', '-'];
  const tcpdump = spawn('tcpdump', flags, { stdio: ['ignore', openSync(file, 'w'), openSync(logFile, 'w')] });
  const log = (): string => readFileSync(logFile, 'utf8');
  await until(() => log().includes('listening on'), log);
  return async () => {
    tcpdump.kill('SIGINT');
    await once(tcpdump, 'exit');
    assert.match(log(), /^0 packets dropped by kernel/m);
    const { size } = statSync(file);
    return (port) =>
      execFileSync('sh', ['-c', `tcpdump -r - -w - tcp port ${port} < "$0"`, file], {
        maxBuffer: size,
        stdio: 'pipe',
      });
  };
}
