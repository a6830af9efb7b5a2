import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { parseAllDocuments } from 'yaml';
import { healthRoutes } from '../../src/api/http/routes/monitoring/health.ts';
import { FINAL_RESULTS_TIMEOUT_MS, STOP_TIMEOUT_MS } from '../../src/node/limits.ts';
import { servicesOfKubernetes } from '../checks/containers/services.ts';
import { readProjectFile } from '../support/project-files.ts';
import { assertChecksNatsPassword, assertStartsOnly } from './container-guards.ts';
import { validateEnvironment } from './validate-settings.ts';

/**
 * The Kubernetes manifests must be consistent with the code. `npm run verify` also validates them against their schema
 * and starts their nodes.
 */
const all = ['nats', 'xcron'].flatMap((name) =>
  parseAllDocuments(readProjectFile(`ops/kubernetes/${name}.yaml`)).map((document) => document.toJS()),
);
const find = (kind: string, name: string) =>
  all.find((one) => one.kind === kind && one.metadata.name === name) ?? assert.fail(`${kind} ${name}`);
const xcron = find('StatefulSet', 'xcron');
const { template } = xcron.spec;
const [container] = template.spec.containers;

describe('the Kubernetes manifests', () => {
  const secret = 'f'.repeat(32);
  const { all: services, natsConf } = servicesOfKubernetes({
    apiToken: secret,
    clusterSecret: secret,
    natsPassword: secret,
  });

  test('the Kubernetes manifests configure three nodes with valid settings and each other as peers', () => {
    const nodes = services.filter(({ isNode }) => isNode);
    const names = nodes.map(({ environment }) => environment.XCRON_NODE_ID);
    assert.equal(names.length, 3);
    for (const { host, environment } of nodes) {
      assert.deepEqual(validateEnvironment(environment), []);
      assert.equal(environment.XCRON_HTTP_HOST, '::');
      assert.deepEqual(environment.XCRON_PEERS?.split(','), names);
      assert.equal(environment.XCRON_HTTP_URL, `http://${host}:${container.ports[0].containerPort}`);
    }
  });
  test('a pod beyond the replicas of the Kubernetes manifests does not start', () => {
    assertStartsOnly(template.spec, xcron.spec.replicas);
    assert.equal(template.spec.initContainers[0].image, container.image);
  });
  test('a NATS server checks its password, and is ready only once DNS caches have its address', () => {
    const [nats] = find('StatefulSet', 'nats').spec.template.spec.containers;
    assertChecksNatsPassword(nats);
    assert.ok(nats.readinessProbe.initialDelaySeconds > 30);
  });
  test('the Kubernetes manifests contain no literal secret', () => {
    for (const { name, value = '' } of container.env)
      assert.ok(!/TOKEN|SECRET$|PASSWORD/.test(name) || value === '', name);
  });
  test('the Kubernetes probes use existing health endpoints, and liveness does not depend on a leader', () => {
    const paths = healthRoutes.map(({ path }) => path);
    const { startupProbe, livenessProbe, readinessProbe } = container;
    for (const { httpGet } of [startupProbe, livenessProbe, readinessProbe]) assert.ok(paths.includes(httpGet.path));
    assert.deepEqual([startupProbe.httpGet.path, livenessProbe.httpGet.path], ['/livez', '/livez']);
  });
  test('the HTTPS overlay switches every Kubernetes probe to HTTPS', () => {
    const [https] = parseAllDocuments(readProjectFile('ops/kubernetes-https/nodes.yaml')).map((one) => one.toJS());
    const { env, ...changes } = https.spec.template.spec.containers[0];
    assert.deepEqual(
      env.map(({ name }: { name: string }) => name),
      ['SCHEME', 'XCRON_TLS_CERT', 'XCRON_TLS_KEY'],
    );
    assert.ok(env.every(({ value }: { value: string }) => !value.includes('$(')));
    const probes = Object.keys(container).filter((key) => key.endsWith('Probe'));
    for (const probe of probes) assert.equal(changes[probe].httpGet.scheme, 'HTTPS', probe);
  });
  test('the Kubernetes pods satisfy the "restricted" Pod Security Standard', () => {
    for (const name of ['nats', 'xcron']) {
      const { securityContext, containers, initContainers = [] } = find('StatefulSet', name).spec.template.spec;
      assert.equal(securityContext.runAsNonRoot, true, name);
      assert.deepEqual(securityContext.seccompProfile, { type: 'RuntimeDefault' }, name);
      const expected = { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } };
      for (const one of [...initContainers, ...containers]) assert.deepEqual(one.securityContext, expected, name);
    }
  });
  test('the Kubernetes manifests allow time for a graceful shutdown and disrupt one pod at a time', () => {
    const preStopMs = container.lifecycle.preStop.sleep.seconds * 1_000;
    const graceMs = template.spec.terminationGracePeriodSeconds * 1_000;
    assert.ok(graceMs > preStopMs + STOP_TIMEOUT_MS + FINAL_RESULTS_TIMEOUT_MS);
    for (const name of ['nats', 'xcron']) {
      const { maxUnavailable, selector } = find('PodDisruptionBudget', name).spec;
      assert.equal(maxUnavailable, 1);
      assert.deepEqual(selector, find('StatefulSet', name).spec.selector);
    }
    // If the pods started sequentially, the first one would wait for the others forever.
    assert.equal(xcron.spec.podManagementPolicy, 'Parallel');
  });
  test('the Kubernetes manifests use the same NATS configuration and image as the compose file', () => {
    const [, ...conf] = readProjectFile('ops/compose/nats.conf').split('\n');
    assert.equal(natsConf, conf.join('\n'));
    const { image } = find('StatefulSet', 'nats').spec.template.spec.containers[0];
    assert.ok(readProjectFile('ops/compose/compose.yaml').includes(`image: ${image}\n`), image);
  });
});
