import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { captureChildOutput } from '../../harness/node-process.ts';
import { reservePorts } from '../../harness/ports.ts';
import { until } from '../../harness/wait.ts';
import { findCondaTool } from '../conda-tools.ts';

/** Runs etcd, kube-apiserver and the StatefulSet controller on loopback. No program sees the user's kubeconfig. */
export interface ControlPlane {
  /** Sends an API request. Resolves to null if the object is gone or has been replaced. */
  call<T>(method: 'GET' | 'POST' | 'PATCH' | 'DELETE', path: string, body?: object): Promise<T | null>;
  run(program: 'helm' | 'kubectl', args: readonly string[]): Promise<string>;
  stop(): Promise<void>;
}

const PACKAGES = {
  etcd: 'etcd',
  'kube-apiserver': 'kubernetes-server',
  'kube-controller-manager': 'kubernetes-server',
  kubectl: 'kubernetes-client',
  helm: 'kubernetes-helm',
} as const;
type Program = keyof typeof PACKAGES;
const START_TIMEOUT_MS = 300_000;

const findProgram = (name: Program): string =>
  findCondaTool(name, PACKAGES[name]) ?? assert.fail(`neither ${name} nor micromamba is installed`);

export async function startControlPlane(folder: string): Promise<ControlPlane> {
  const [port, etcdPort, etcdPeerPort] = await reservePorts(3);
  const server = `https://127.0.0.1:${port}`;
  const etcdUrl = `http://127.0.0.1:${etcdPort}`;
  const token = await writeCredentials(folder, server);
  const ca = readFileSync(join(folder, 'cert.pem'));
  const options = {
    cwd: folder,
    env: { HOME: folder, KUBECONFIG: join(folder, 'kubeconfig'), AWS_EC2_METADATA_DISABLED: 'true' },
  };
  const children: ReturnType<typeof captureChildOutput>[] = [];
  const start = (program: Program, args: readonly string[]): void => {
    children.push(captureChildOutput(spawn(findProgram(program), args, options)));
  };
  const plane: ControlPlane = {
    async call(method, path, body) {
      const content = body === undefined ? '' : JSON.stringify(body);
      const headers = {
        authorization: `Bearer ${token}`,
        'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
        'content-length': Buffer.byteLength(content),
      };
      const [response] = await once(request(`${server}${path}`, { method, headers, ca }).end(content), 'response');
      const answer = await text(response);
      if (response.statusCode === 404 || response.statusCode === 409) return null;
      assert.ok(response.statusCode < 300, answer);
      return JSON.parse(answer);
    },
    run: async (program, args) => (await promisify(execFile)(findProgram(program), args, options)).stdout,
    async stop() {
      for (const child of children) child.process.kill('SIGKILL');
      await Promise.all(children.map(({ ended }) => ended));
    },
  };
  const waitForObject = (path: string): Promise<void> => {
    const describe = (): string => children.map(({ output }) => output().slice(-1_500)).join('\n');
    const exists = (): Promise<boolean> => {
      if (children.some((child) => child.process.exitCode !== null)) assert.fail(describe());
      return plane.call('GET', path).then(Boolean, () => false);
    };
    return until(exists, describe, START_TIMEOUT_MS);
  };
  try {
    start('etcd', [
      '--data-dir=etcd',
      `--listen-client-urls=${etcdUrl}`,
      `--advertise-client-urls=${etcdUrl}`,
      `--listen-peer-urls=http://127.0.0.1:${etcdPeerPort}`,
    ]);
    start('kube-apiserver', [
      `--etcd-servers=${etcdUrl}`,
      `--secure-port=${port}`,
      ...['--bind-address=127.0.0.1', '--advertise-address=127.0.0.1', '--endpoint-reconciler-type=none'],
      ...['--tls-cert-file=cert.pem', '--tls-private-key-file=key.pem', '--cert-dir=.'],
      ...['--token-auth-file=tokens.csv', '--anonymous-auth=false', '--service-cluster-ip-range=192.0.2.0/24'],
      ...['--service-account-key-file=key.pem', '--service-account-signing-key-file=key.pem'],
      `--service-account-issuer=${server}`,
    ]);
    await waitForObject('/api/v1/namespaces/default');
    start('kube-controller-manager', [
      ...['--kubeconfig=kubeconfig', '--secure-port=0', '--leader-elect=false'],
      '--controllers=statefulset-controller,serviceaccount-controller,garbage-collector-controller',
    ]);
    await waitForObject('/api/v1/namespaces/default/serviceaccounts/default');
  } catch (error) {
    await plane.stop();
    throw error;
  }
  return plane;
}

/** Writes the server's certificate, its token file and a kubeconfig. Returns the token. */
async function writeCredentials(folder: string, server: string): Promise<string> {
  const openssl = [
    ...['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', 'key.pem', '-out', 'cert.pem'],
    ...['-subj', '/CN=check', '-addext', 'subjectAltName=IP:127.0.0.1'],
  ];
  await promisify(execFile)('openssl', openssl, { cwd: folder });
  const token = randomBytes(32).toString('hex');
  writeFileSync(join(folder, 'tokens.csv'), `${token},check,check,system:masters\n`);
  const kubeconfig = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'check', cluster: { server, 'certificate-authority': join(folder, 'cert.pem') } }],
    users: [{ name: 'check', user: { token } }],
    contexts: [{ name: 'check', context: { cluster: 'check', user: 'check' } }],
    'current-context': 'check',
  };
  writeFileSync(join(folder, 'kubeconfig'), JSON.stringify(kubeconfig), { mode: 0o600 });
  return token;
}
