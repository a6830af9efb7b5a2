import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { captureChildOutput, until } from '../../../test/e2e/node-process.ts';
import { type NatsServer, startNatsServer } from '../../scripts/nats-server.ts';
import { reservePort } from '../../scripts/ports.ts';

/** Runs the pods of a rendered StatefulSet as processes on loopback, with a directory for each volume. */
const ROOT = join(import.meta.dirname, '..', '..', '..');
const READY_TIMEOUT_MS = 300_000;
/** The image's entry point, applied to this checkout. containers.test.ts covers the build of the image. */
const ENTRYPOINT = readEntrypointArguments().map((argument) => argument.replace('/opt/xcron', ROOT));

function readEntrypointArguments(): string[] {
  const [, list = ''] = /^ENTRYPOINT (.*)$/m.exec(readFileSync(join(ROOT, 'ops', 'Dockerfile'), 'utf8')) ?? [];
  return JSON.parse(list).slice(1);
}

type Strings = Readonly<Record<string, string>>;
/** The keys and values of each Secret, by its name. */
export type Secrets = Readonly<Record<string, Strings>>;

interface Container {
  readonly args?: readonly string[];
  readonly restartPolicy?: string;
  readonly env: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: {
      readonly secretKeyRef?: { readonly name: string; readonly key: string; readonly optional?: boolean };
    };
  }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  readonly startupProbe?: Probe;
  readonly livenessProbe?: Probe;
  readonly readinessProbe?: Probe;
}

interface Probe {
  readonly httpGet?: { readonly path: string };
  readonly exec?: { readonly command: readonly string[] };
}

interface SecretSource {
  readonly name?: string;
  readonly secretName?: string;
  readonly items?: readonly { readonly key: string; readonly path: string }[];
}

interface Volume {
  readonly name: string;
  readonly secret?: SecretSource;
  readonly projected?: { readonly sources: readonly { readonly secret: SecretSource }[] };
  readonly configMap?: { readonly name: string };
  readonly persistentVolumeClaim?: { readonly claimName: string };
}

export interface Resource {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace: string };
  readonly data?: Strings;
  readonly spec?: unknown;
}

interface StatefulSetSpec {
  readonly replicas: number;
  readonly serviceName: string;
  readonly template: {
    readonly spec: {
      readonly initContainers?: readonly Container[];
      readonly containers: readonly [Container];
      readonly volumes?: readonly Volume[];
    };
  };
}

export interface Pod {
  readonly name: string;
  readonly url: string;
  /** The resolved environment of the xcron container. */
  readonly environment: Strings;
  /** Starts the sidecar and then xcron, and resolves when all probes succeed. */
  start(): Promise<void>;
  /** Stops xcron and then the sidecar, as Kubernetes does. Resolves to xcron's exit code or signal. */
  stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<number | string | undefined>;
  /** Runs an xcron command with the container's environment and volumes, like `kubectl exec`. */
  exec(...args: readonly string[]): Promise<string>;
}

export const findResource = (resources: readonly Resource[], kind: string): Resource =>
  resources.find((resource) => resource.kind === kind) ?? assert.fail(`there is no ${kind}`);

/** Creates the pods without starting them. A PersistentVolumeClaim is the directory of that name in `folder`. */
export async function createPods(
  t: TestContext,
  resources: readonly Resource[],
  secrets: Secrets,
  folder: string,
): Promise<Pod[]> {
  const { metadata, spec } = findResource(resources, 'StatefulSet');
  const { replicas, serviceName, template } = spec as StatefulSetSpec;
  const {
    containers: [xcron],
    initContainers: [sidecar] = [],
    volumes = [],
  } = template.spec;
  const names = Array.from({ length: replicas }, (_, ordinal) => `${metadata.name}-${ordinal}`);
  const hostOf = (name: string): string => `${name}.${serviceName}.${metadata.namespace}.svc`;
  const ports = new Map<string, number>();
  for (const name of names)
    for (const port of [8000, 4222, 6222, 8222]) ports.set(`${hostOf(name)}:${port}`, await reservePort());

  return names.map((name) => {
    const portOf = (port: number): number => ports.get(`${hostOf(name)}:${port}`) ?? assert.fail(`port ${port}`);
    const mounts = new Map<string, string>();
    const toLoopback = (text: string): string =>
      text.replace(/([\w.-]+):(8000|4222|6222|8222)\b/g, (address, host: string, port: string) => {
        const isLocal = host === '127.0.0.1' || host === '0.0.0.0';
        return `127.0.0.1:${isLocal ? portOf(Number(port)) : (ports.get(address) ?? assert.fail(`${address} is not a pod`))}`;
      });
    const localize = (text: string): string => {
      if (!text.startsWith('/')) return toLoopback(text);
      const [mountPath, directory] =
        [...mounts].find(([path]) => `${text}/`.startsWith(`${path}/`)) ?? assert.fail(`${text} is not on a volume`);
      return join(directory, text.slice(mountPath.length));
    };
    for (const mount of [...xcron.volumeMounts, ...(sidecar?.volumeMounts ?? [])]) {
      const volume = volumes.find((candidate) => candidate.name === mount.name);
      const claim = volume === undefined ? `${mount.name}-${name}` : volume.persistentVolumeClaim?.claimName;
      const directory = claim === undefined ? mkdtempSync(join(folder, 'volume-')) : join(folder, claim);
      mkdirSync(directory, { recursive: true });
      if (volume?.configMap !== undefined) {
        const { data = {} } =
          resources.find((one) => one.metadata.name === volume.configMap?.name) ?? assert.fail(mount.name);
        projectFiles(
          directory,
          Object.entries(data).map(([path, text]) => [path, toLoopback(text)]),
        );
      } else if (volume !== undefined && claim === undefined) projectFiles(directory, listSecretFiles(volume, secrets));
      mounts.set(mount.mountPath, directory);
    }
    const environmentOf = (container: Container): Strings =>
      Object.fromEntries(
        Object.entries(resolveEnvironment(container, name, secrets)).map(([key, value]) => [key, localize(value)]),
      );
    const url = `http://127.0.0.1:${portOf(8000)}`;
    const environment = {
      ...environmentOf(xcron),
      XCRON_HTTP_HOST: '127.0.0.1',
      XCRON_HTTP_PORT: String(portOf(8000)),
    };
    const options = { cwd: folder, env: { PATH: process.env.PATH, ...environment } };
    let node: ReturnType<typeof captureChildOutput> | undefined;
    let nats: NatsServer | undefined;

    const passesProbes = async ({ startupProbe, livenessProbe, readinessProbe }: Container): Promise<boolean> => {
      for (const probe of [startupProbe, livenessProbe, readinessProbe]) {
        if (probe === undefined) continue;
        const target = probe.httpGet ? `${url}${probe.httpGet.path}` : toLoopback(probe.exec?.command.at(-1) ?? '');
        if ((await fetch(target).catch(() => null))?.ok !== true) return false;
      }
      return true;
    };
    const pod: Pod = {
      name,
      url,
      environment,
      async start() {
        if (sidecar !== undefined) {
          assert.equal(sidecar.restartPolicy, 'Always', 'only a sidecar container outlives the main container');
          const flags = (sidecar.args ?? []).map(localize);
          nats = await startNatsServer({ port: portOf(4222), flags, environment: environmentOf(sidecar) });
          await until(() => passesProbes(sidecar), nats.output);
        }
        node = captureChildOutput(
          spawn(process.execPath, [...ENTRYPOINT, 'serve'], { ...options, stdio: ['ignore', 'pipe', 'pipe'] }),
        );
        const { process: child, output } = node;
        const hasExited = (): boolean => child.exitCode !== null || child.signalCode !== null;
        await until(async () => hasExited() || (await passesProbes(xcron)), output, READY_TIMEOUT_MS);
        assert.ok(!hasExited(), output());
      },
      async stop(signal) {
        node?.process.kill(signal);
        const exit = await node?.ended;
        await nats?.kill(signal);
        return exit;
      },
      exec: async (...args) =>
        (await promisify(execFile)(process.execPath, [...ENTRYPOINT, ...args.map(localize)], options)).stdout,
    };
    t.after(() => pod.stop('SIGKILL'));
    return pod;
  });
}

function resolveEnvironment({ env }: Container, podName: string, secrets: Secrets): Strings {
  const environment: Record<string, string> = {};
  for (const { name, value = '', valueFrom } of env) {
    const reference = valueFrom?.secretKeyRef;
    if (reference !== undefined) {
      const secret = secrets[reference.name]?.[reference.key];
      if (secret !== undefined) environment[name] = secret;
      else assert.ok(reference.optional, `the Secret ${reference.name} has no key ${reference.key}`);
    } else if (valueFrom !== undefined) environment[name] = podName;
    else environment[name] = value.replace(/\$\((\w+)\)/g, (text, from: string) => environment[from] ?? text);
  }
  return environment;
}

type VolumeFile = readonly [path: string, text: string];

function listSecretFiles({ secret, projected }: Volume, secrets: Secrets): VolumeFile[] {
  const sources = secret === undefined ? (projected?.sources ?? []).map((source) => source.secret) : [secret];
  return sources.flatMap(({ name, secretName = name ?? '', items }): VolumeFile[] => {
    const data = secrets[secretName] ?? assert.fail(`there is no Secret ${secretName}`);
    return (
      items?.map(({ key, path }) => [path, data[key] ?? assert.fail(`${secretName} has no key ${key}`)]) ??
      Object.entries(data)
    );
  });
}

/** Writes files as the kubelet does: each top-level entry is a symbolic link into `..data`. */
function projectFiles(directory: string, files: readonly VolumeFile[]): void {
  for (const [path, text] of files) {
    mkdirSync(dirname(join(directory, '..data', path)), { recursive: true });
    writeFileSync(join(directory, '..data', path), text);
  }
  for (const entry of new Set(files.map(([path]) => path.replace(/\/.*/, ''))))
    symlinkSync(join('..data', entry), join(directory, entry));
}
