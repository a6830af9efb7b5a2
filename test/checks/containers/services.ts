import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, parseAllDocuments } from 'yaml';
import { ROOT } from '../../support/project-files.ts';

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

/** A container from a Compose or Kubernetes file, with its resolved environment. */
export interface Service {
  readonly isNode: boolean;
  /** The host name at which other containers reach this one. */
  readonly host: string;
  readonly environment: Readonly<Record<string, string>>;
}

export interface Services {
  readonly all: readonly Service[];
  /** The configuration of the NATS servers. */
  readonly natsConf: string;
}

export interface Passwords {
  readonly apiToken: string;
  readonly clusterSecret: string;
  readonly natsPassword: string;
}

export function servicesOfCompose({ apiToken, clusterSecret, natsPassword }: Passwords): Services {
  const given: Readonly<Record<string, string>> = {
    XCRON_API_TOKEN: apiToken,
    XCRON_CLUSTER_SECRET: clusterSecret,
    XCRON_NATS_PASSWORD: natsPassword,
  };
  const { services } = parse(read('ops/compose/compose.yaml'), { merge: true });
  const all = Object.entries<{ image: string; environment: Record<string, string> }>(services).map(
    ([host, { image, environment }]) => ({
      isNode: image === 'xcron',
      host,
      environment: mapValues(environment, (value) =>
        value.replace(/\$\{(\w+):[?-][^}]*\}/g, (_, name: string) => given[name] ?? ''),
      ),
    }),
  );
  return { all, natsConf: read('ops/compose/nats.conf') };
}

interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: {
    readonly secretKeyRef?: { readonly key: string };
    readonly fieldRef?: { readonly fieldPath: string };
  };
}

const NAMESPACE = 'jobs';

export function servicesOfKubernetes({ apiToken, clusterSecret, natsPassword }: Passwords): Services {
  const secret: Readonly<Record<string, string>> = {
    'api-token': apiToken,
    'cluster-secret': clusterSecret,
    'nats-password': natsPassword,
  };
  const resources = ['nats', 'xcron'].flatMap((name) =>
    parseAllDocuments(read(`ops/kubernetes/${name}.yaml`)).map((document) => document.toJS()),
  );
  const all = resources
    .filter(({ kind }) => kind === 'StatefulSet')
    .flatMap(({ metadata, spec }) =>
      Array.from({ length: spec.replicas }, (_, at) => {
        const pod = `${metadata.name}-${at}`;
        const [container] = spec.template.spec.containers;
        const environment: Record<string, string> = {};
        for (const { name, value = '', valueFrom } of container.env as readonly Variable[]) {
          if (valueFrom?.secretKeyRef !== undefined) environment[name] = secret[valueFrom.secretKeyRef.key] ?? '';
          else if (valueFrom?.fieldRef !== undefined)
            environment[name] = valueFrom.fieldRef.fieldPath === 'metadata.namespace' ? NAMESPACE : pod;
          // Kubernetes leaves references to unknown variables unchanged.
          else environment[name] = value.replace(/\$\((\w+)\)/g, (text, from: string) => environment[from] ?? text);
        }
        const isNode = metadata.name === 'xcron';
        // Only the xcron nodes are reached from other namespaces.
        const host = `${pod}.${spec.serviceName}${isNode ? `.${NAMESPACE}.svc` : ''}`;
        return { isNode, host, environment };
      }),
    );
  return { all, natsConf: resources.find(({ kind }) => kind === 'ConfigMap').data['nats.conf'] };
}

const mapValues = (values: Readonly<Record<string, string>>, change: (value: string) => string) =>
  Object.fromEntries(Object.entries(values).map(([name, value]) => [name, change(value)]));
