import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ControlPlane } from './control-plane.ts';
import { createPod, createPodHost, type Pod, type PodInputs, type PodSpec, type Resource } from './pods.ts';

/**
 * Stands in for the scheduler and the kubelet of one namespace: runs its pods as processes, updates their volumes and
 * reports their readiness. It ignores images, security contexts, lifecycle hooks and the thresholds of probes.
 */
export interface Kubelet {
  getPod(name: string): Pod;
  /** Pods with these names are killed and stay down. */
  readonly broken: Set<string>;
  /** The volumes of these pods keep their content. A real kubelet may lag by a minute. */
  readonly stale: Set<string>;
  /** The pods that were stopped for deletion, each with the number of other pods that were ready. */
  readonly deletions: { readonly name: string; readonly othersReady: number }[];
  /** The pods that the API server knows to be ready. */
  readonly ready: ReadonlySet<string>;
  describe(): string;
  stop(): Promise<void>;
}

interface PodResource {
  readonly metadata: { readonly uid: string; readonly deletionTimestamp?: string };
  readonly spec: PodSpec & { readonly nodeName?: string };
}

export const POD_NAMES = ['xcron-0', 'xcron-1', 'xcron-2'] as const;
const SYNC_INTERVAL_MS = 300;

export async function startKubelet(plane: ControlPlane, namespace: string, folder: string): Promise<Kubelet> {
  const base = `/api/v1/namespaces/${namespace}`;
  const host = await createPodHost(folder, POD_NAMES, `xcron-nodes.${namespace}.svc`);
  const running = new Map<string, Pod>();
  const broken = new Set<string>();
  const stale = new Set<string>();
  const ready = new Set<string>();
  const deletions: Kubelet['deletions'] = [];
  let isStopped = false;

  async function readInputs(): Promise<PodInputs> {
    const list = async (path: string): Promise<readonly Resource[]> =>
      (await plane.call<{ items: Resource[] }>('GET', `${base}/${path}`))?.items ?? [];
    const secrets = (await list('secrets?fieldSelector=type=Opaque')).map(({ metadata, data = {} }) => [
      metadata.name,
      Object.fromEntries(Object.entries(data).map(([key, value]) => [key, atob(value)])),
    ]);
    return { resources: await list('configmaps'), secrets: Object.fromEntries(secrets) };
  }

  async function reportReadiness(name: string, isReady: boolean): Promise<void> {
    // The controller may delete the next pod before the response arrives.
    if (isReady) ready.add(name);
    const status = { phase: 'Running', conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }] };
    await plane.call('PATCH', `${base}/pods/${name}/status`, { status });
    if (!isReady) ready.delete(name);
  }

  async function stopPod(name: string, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await reportReadiness(name, false);
    await running.get(name)?.stop(signal);
    running.delete(name);
  }

  async function syncPod(name: string): Promise<void> {
    const path = `${base}/pods/${name}`;
    const resource = await plane.call<PodResource>('GET', path);
    if (resource === null) return;
    const pod = running.get(name);
    if (resource.spec.nodeName === undefined) {
      // The API server deletes an unbound pod without waiting for its processes.
      await plane.call('POST', `${path}/binding`, { metadata: { name }, target: { kind: 'Node', name: 'check' } });
    } else if (resource.metadata.deletionTimestamp !== undefined) {
      deletions.push({ name, othersReady: [...ready].filter((other) => other !== name).length });
      await stopPod(name, 'SIGTERM');
      await plane.call('DELETE', path, { gracePeriodSeconds: 0, preconditions: { uid: resource.metadata.uid } });
    } else if (broken.has(name) || pod?.hasExited()) await stopPod(name, 'SIGKILL');
    else if (pod === undefined) {
      const created = createPod(host, name, resource.spec, await readInputs());
      running.set(name, created);
      await created.launch();
    } else {
      const inputs = await readInputs();
      if (!stale.has(name)) pod.updateVolumes(inputs);
      const isReady = await pod.isReady();
      if (isReady !== ready.has(name)) await reportReadiness(name, isReady);
    }
  }

  const loops = POD_NAMES.map(async (name) => {
    try {
      while (!isStopped) {
        await syncPod(name);
        await sleep(SYNC_INTERVAL_MS);
      }
    } finally {
      await running.get(name)?.stop('SIGKILL');
    }
  });
  return {
    broken,
    stale,
    ready,
    deletions,
    getPod: (name) => running.get(name) ?? assert.fail(`${name} is not running`),
    describe: () => [...running].map(([name, pod]) => `${name}:\n${pod.output().slice(-1_500)}`).join('\n'),
    async stop() {
      isStopped = true;
      await Promise.all(loops);
    },
  };
}
