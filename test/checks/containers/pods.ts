import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { type NatsServer, startNatsServer } from '../../../ops/tools/nats-server.ts';
import { captureChildOutput } from '../../harness/node-process.ts';
import { reservePort } from '../../harness/ports.ts';
import { until } from '../../harness/wait.ts';
import { ROOT } from '../../support/project-files.ts';

/** Runs the pods of a rendered StatefulSet as processes on loopback, with a directory for each volume. */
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
  readonly name: string;
  readonly command?: readonly string[];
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

export interface PodSpec {
  readonly initContainers?: readonly Container[];
  readonly containers: readonly [Container];
  readonly volumes?: readonly Volume[];
}

interface StatefulSetSpec {
  readonly replicas: number;
  readonly serviceName: string;
  readonly template: { readonly spec: PodSpec };
}

/** The ConfigMaps and Secrets that pods refer to. */
export interface PodInputs {
  readonly resources: readonly Resource[];
  readonly secrets: Secrets;
}

/** What the pods of a StatefulSet share. */
interface PodHost {
  /** A PersistentVolumeClaim is the directory of that name in this folder. */
  readonly folder: string;
  /** The DNS suffix of the pods. */
  readonly domain: string;
  /** The loopback port for each `HOST:PORT`. */
  readonly ports: ReadonlyMap<string, number>;
}

export interface Pod {
  readonly name: string;
  readonly url: string;
  /** The resolved environment of the xcron container. */
  readonly environment: Strings;
  /** Starts the sidecar and then xcron, and resolves when all probes succeed. */
  start(): Promise<void>;
  /** Starts the containers without waiting for xcron's probes. */
  launch(): Promise<void>;
  hasExited(): boolean;
  isReady(): Promise<boolean>;
  output(): string;
  /** Writes the current ConfigMaps and Secrets to their volumes. */
  updateVolumes(inputs: PodInputs): void;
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
  const names = Array.from({ length: replicas }, (_, ordinal) => `${metadata.name}-${ordinal}`);
  const host = await createPodHost(folder, names, `${serviceName}.${metadata.namespace}.svc`);
  const pods = names.map((name) => createPod(host, name, template.spec, { resources, secrets }));
  for (const pod of pods) t.after(() => pod.stop('SIGKILL'));
  return pods;
}

/** Reserves the ports of the pods, and installs the `xcron` command for their scripts. */
export async function createPodHost(folder: string, names: readonly string[], domain: string): Promise<PodHost> {
  const ports = new Map<string, number>();
  for (const name of names)
    for (const port of [8000, 4222, 6222, 8222]) ports.set(`${name}.${domain}:${port}`, await reservePort());
  if (!existsSync(join(folder, 'xcron'))) symlinkSync(join(ROOT, 'src', 'cli', 'xcron.mjs'), join(folder, 'xcron'));
  return { folder, domain, ports };
}

export function createPod({ folder, domain, ports }: PodHost, name: string, spec: PodSpec, inputs: PodInputs): Pod {
  const {
    containers: [xcron],
    initContainers = [],
    volumes = [],
  } = spec;
  const sidecar = initContainers.find((container) => container.name === 'nats');
  const portOf = (port: number): number => ports.get(`${name}.${domain}:${port}`) ?? assert.fail(`port ${port}`);
  const projections = new Map<string, Volume>();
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
    if (volume !== undefined && claim === undefined) projections.set(directory, volume);
    mounts.set(mount.mountPath, directory);
  }
  const updateVolumes = ({ resources, secrets }: PodInputs): void => {
    for (const [directory, volume] of projections) {
      if (volume.configMap === undefined) projectFiles(directory, listSecretFiles(volume, secrets));
      else {
        const { data = {} } =
          resources.find((one) => one.metadata.name === volume.configMap?.name) ?? assert.fail(volume.name);
        projectFiles(
          directory,
          Object.entries(data).map(([path, text]) => [path, toLoopback(text)]),
        );
      }
    }
  };
  updateVolumes(inputs);
  const environmentOf = (container: Container): Strings =>
    Object.fromEntries(
      Object.entries(resolveEnvironment(container, name, inputs.secrets)).map(([key, value]) => [key, localize(value)]),
    );
  const url = `http://127.0.0.1:${portOf(8000)}`;
  const environment = {
    ...environmentOf(xcron),
    XCRON_HTTP_HOST: '127.0.0.1',
    XCRON_HTTP_PORT: String(portOf(8000)),
  };
  const PATH = [folder, dirname(process.execPath), process.env.PATH].join(delimiter);
  const options = { cwd: folder, env: { PATH, AWS_EC2_METADATA_DISABLED: 'true', ...environment } };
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
    updateVolumes,
    output: () => node?.output() ?? '',
    hasExited: () => node !== undefined && (node.process.exitCode !== null || node.process.signalCode !== null),
    isReady: async () => !pod.hasExited() && (await passesProbes(xcron)),
    async launch() {
      if (sidecar !== undefined) {
        assert.equal(sidecar.restartPolicy, 'Always', 'only a sidecar container outlives the main container');
        const flags = (sidecar.args ?? []).map(localize);
        nats = await startNatsServer({ port: portOf(4222), flags, environment: environmentOf(sidecar) });
        await until(() => passesProbes(sidecar), nats.output);
      }
      const command = xcron.command?.map((word) => word.replace(/\/etc\/xcron\/[\w/-]+/g, localize));
      const [program = '', ...args] = command ?? [process.execPath, ...ENTRYPOINT, 'serve'];
      node = captureChildOutput(spawn(program, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] }));
    },
    async start() {
      await pod.launch();
      await until(() => pod.hasExited() || pod.isReady(), pod.output, READY_TIMEOUT_MS);
      assert.ok(!pod.hasExited(), pod.output());
    },
    async stop(signal) {
      // A killed script would leave its child running.
      node?.process.kill(xcron.command === undefined ? signal : 'SIGTERM');
      const exit = await node?.ended;
      await nats?.kill(signal);
      return exit;
    },
    exec: async (...args) =>
      (await promisify(execFile)(process.execPath, [...ENTRYPOINT, ...args.map(localize)], options)).stdout,
  };
  return pod;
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
    writeFileSync(join(directory, '..new'), text);
    renameSync(join(directory, '..new'), join(directory, '..data', path));
  }
  for (const entry of new Set(files.map(([path]) => path.replace(/\/.*/, ''))))
    if (!existsSync(join(directory, entry))) symlinkSync(join('..data', entry), join(directory, entry));
}
