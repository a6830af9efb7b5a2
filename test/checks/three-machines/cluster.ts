/** A cluster that is prepared and started with the commands of docs/high-availability.md. */
import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { checkServerIdentity } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import type { Execution } from '../../../src/client/responses.ts';
import { waitFor } from '../../harness/wait.ts';
import { createHost, type Host, runShell, startOn } from './network.ts';

const REQUEST_TIMEOUT_MS = 10_000;

export interface Machine {
  readonly name: string;
  readonly host: Host;
  /** The host that `xcron cluster init` was given. It differs from `host` with separate NATS servers, names or NAT. */
  readonly natsHost: Host;
  /** The working directory, which has a copy of the machine's folder. */
  readonly directory: string;
  readonly isSenderNode?: boolean;
  process?: ChildProcess;
}

export class Cluster {
  readonly machines: Machine[] = [];
  readonly directory: string;

  constructor(directory: string) {
    this.directory = directory;
    mkdirSync(directory);
  }

  /** Runs a script where `init` ran, and returns its output. */
  async run(script: string): Promise<string> {
    const { code, output } = await runShell(script, this.directory);
    assert.equal(code, 0, `${script}\n${output}`);
    return output;
  }

  readOperatorFile(name: string): string {
    return readFileSync(join(this.directory, 'operator', name), 'utf8').trim();
  }

  formatHosts(): string {
    return this.machines.map(({ name, natsHost }) => `${name}=${natsHost.address}`).join(' ');
  }

  /** Creates the hosts from number `first` on, and gives each its folder. Returns the output of `init`. */
  async init(first: number, nats: 'own' | 'separate'): Promise<string> {
    for (const [index, name] of ['n1', 'n2', 'n3'].entries()) {
      const host = await createHost(first + index);
      const natsHost = nats === 'own' ? host : await createHost(first + index + 3);
      this.machines.push({ name, host, natsHost, directory: join(this.directory, `machine ${name}`) });
    }
    const output = await this.run(`xcron cluster init ${this.formatHosts()}`);
    for (const { name, natsHost, directory } of this.machines) {
      await this.run(`mkdir '${directory}'; mv ${name} '${directory}'`);
      if (nats === 'own') continue;
      await this.run(`sed -i /^nats_server_config/d '${directory}/${name}/xcron.toml'`);
      startOn(natsHost, ['nats-server', '-c', 'nats-server.conf'], join(directory, name), join(directory, 'nats.log'));
    }
    return output;
  }

  start(machine: Machine, command: string, program: readonly string[] = ['xcron']): void {
    const args = [...program, ...command.split(' '), '--config', `${machine.name}/xcron.toml`];
    machine.process = startOn(machine.host, args, machine.directory, join(machine.directory, 'xcron.log'));
  }

  async stop(machine: Machine): Promise<void> {
    const child = machine.process ?? assert.fail(`${machine.name} has not started`);
    child.kill('SIGTERM');
    assert.deepEqual(await once(child, 'exit'), [0, null]);
    assert.deepEqual(await this.listProcesses(machine), []);
  }

  /** Kills everything that runs on the machine's host. Its kernel stays up, and closes the connections. */
  async kill(machine: Machine): Promise<void> {
    await runShell(`kill -9 ${(await this.listProcesses(machine)).join(' ')}`, this.directory);
  }

  /** Returns the IDs of the processes that listen on a port of the machine's host. */
  private async listProcesses({ host }: Machine): Promise<readonly string[]> {
    const { output } = await runShell('ss --listening --tcp --processes', this.directory, host);
    return [...new Set(output.match(/(?<=pid=)\d+/g))];
  }

  /** Sends a request with the operator's token. With a body, it is a POST. */
  async call<Response>({ host, natsHost }: Machine, path: string, body?: unknown): Promise<Response> {
    const sent = request(`https://${host.address}:8000${path}`, {
      method: body === undefined ? 'GET' : 'POST',
      headers: { authorization: `Bearer ${this.readOperatorFile('api-token')}`, 'content-type': 'application/json' },
      ca: this.readOperatorFile('ca.pem'),
      checkServerIdentity: (_, certificate) => checkServerIdentity(natsHost.address, certificate),
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    });
    const response = await new Promise<NodeJS.ReadableStream>((resolve, reject) =>
      sent.on('response', resolve).on('error', reject).end(JSON.stringify(body)),
    );
    return (await json(response)) as Response;
  }

  /** Lists all runs of the crontab line with this name. */
  async listRuns(line: string, query = ''): Promise<readonly Execution[]> {
    type Page = { items: Execution[]; next_cursor: string | null };
    const page = await this.call<Page>(this.machines[0], `/v1/tasks/key:cron:${line}/executions${query}`);
    if (page.next_cursor === null) return page.items;
    return [...page.items, ...(await this.listRuns(line, `?cursor=${encodeURIComponent(page.next_cursor)}`))];
  }

  /** Waits until all nodes are ready, are the only members, and agree on the leader. */
  findLeader(): Promise<Machine> {
    type Status = { ready?: boolean; leader_id?: string; members?: { kind: string }[] };
    const kinds = this.machines.map(({ isSenderNode }) => (isSenderNode ? 'worker' : 'voter')).sort();
    let statuses: readonly Status[] = [];
    const find = async (): Promise<Machine | undefined> => {
      statuses = await Promise.all(this.machines.map((one) => this.call<Status>(one, '/v1/cluster').catch(() => ({}))));
      const isComplete = ({ ready, members = [] }: Status) =>
        ready && isDeepStrictEqual(members.map(({ kind }) => kind).sort(), kinds);
      if (!statuses.every(isComplete)) return undefined;
      return this.machines.find(({ name }) => statuses.every((status) => status.leader_id === name));
    };
    return waitFor(find, () => JSON.stringify(statuses));
  }
}
