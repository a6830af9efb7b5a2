import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, type TestContext, test } from 'node:test';
import type { TLSSocket } from 'node:tls';
import { parse, parseAllDocuments, stringify } from 'yaml';
import { startNatsServer } from '../../ops/tools/nats-server.ts';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { connect } from '../../src/client/client.ts';
import { portOf } from '../harness/ports.ts';
import { openSink, type Sink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { createSelfSigned } from '../node/delivery/http/self-signed.ts';
import { assertChecksNatsPassword, assertStartsOnly } from '../ops/container-guards.ts';
import { validateEnvironment } from '../ops/validate-settings.ts';
import { ROOT } from '../support/project-files.ts';
import { findCondaTool } from './conda-tools.ts';
import { createPods, findResource, type Pod, type Resource, type Secrets } from './containers/pods.ts';
import { installSchemaValidator } from './kubernetes-schemas.ts';
import { hasVenv } from './python.ts';

const CHART = join(ROOT, 'ops', 'helm', 'xcron');
const helmPath = findCondaTool('helm', 'kubernetes-helm');
const skip = helmPath === null && 'neither helm nor micromamba is installed';
const folder = mkdtempSync(join(tmpdir(), 'xcron-helm-'));
after(() => removeOwn(folder));

const random = (): string => randomBytes(32).toString('hex');
const token = random();
const metricsToken = random();
/** A password that NATS could mistake for a number. */
const natsPassword = `12e34f${random()}`;
const SECRETS: Secrets = {
  xcron: {
    'api-token': token,
    'cluster-secret': random(),
    'nats-password': natsPassword,
    'nats-creds': '',
    scrape: metricsToken,
  },
  shared: { common: 'shared-value' },
  mail: { billing: 'mail-value' },
  relay: { 'smtp-login': `xcron:${random()}` },
  bucket: { AWS_ACCESS_KEY_ID: random(), AWS_SECRET_ACCESS_KEY: random() },
};
const CALLBACK_SECRETS = { shared: 'shared', namespaces: { mail: { existingSecret: 'mail', keys: ['billing'] } } };
const CALLBACK_CREDENTIALS = { existingSecret: 'credentials', tlsSecrets: ['gateway'] };
const S3 = { url: 's3://backups/xcron', endpoint: 'https://s3.example', region: 'eu-1', existingSecret: 'bucket' };
const MAIL = {
  smtpUrl: 'smtp://mail.example:587',
  from: 'xcron@a.example',
  allow: ['a.example', 'ops@b.example'],
  existingSecret: 'relay',
};
const MONITORING = {
  podMonitor: { enabled: true },
  prometheusRule: { enabled: true, labels: { release: 'monitoring' } },
};
const POD_OPTIONS = {
  serviceAccount: { create: true, annotations: { role: 'backups' } },
  backup: { s3: { url: S3.url } },
  podLabels: { team: 'platform' },
  priorityClassName: 'critical',
  podSecurityContext: { runAsNonRoot: true },
  securityContext: { readOnlyRootFilesystem: true },
  extraVolumes: [{ name: 'ca', configMap: { name: 'ca' } }],
  extraVolumeMounts: [{ name: 'ca', mountPath: '/etc/ca' }],
  metrics: { ...MONITORING, tokenKey: 'scrape' },
  updateStrategy: 'OnDelete',
};
/** Together, these values reach every branch of the templates. */
const VARIANTS = [
  {},
  POD_OPTIONS,
  { callbackCredentials: CALLBACK_CREDENTIALS },
  { mode: 'sidecar', metrics: MONITORING, backup: { s3: S3 }, callbackSecrets: CALLBACK_SECRETS },
  {
    mode: 'external',
    nats: {
      external: {
        urls: ['tls://nats.example:4443'],
        auth: 'creds',
        tlsSecret: 'tls',
        clientCertificate: true,
        tlsFirst: true,
      },
    },
    backup: { existingClaim: 'backups' },
    mail: MAIL,
    maintenance: true,
    join: true,
    metrics: { annotations: false },
    persistence: { storageClass: 'fast' },
    imagePullSecrets: [{ name: 'registry' }],
    nodeSelector: { disk: 'ssd' },
    tolerations: [{ operator: 'Exists' }],
    extraEnv: [{ name: 'TZ', value: 'UTC' }],
  },
];

const helm = (args: readonly string[], values: object = {}): string =>
  execFileSync(helmPath ?? 'helm', args, {
    input: JSON.stringify({ image: { repository: 'xcron' }, ...values }),
    encoding: 'utf8',
    stdio: 'pipe',
  });
const render = (values: object, chart = CHART): Resource[] =>
  parseAllDocuments(helm(['template', 'xcron', chart, '--namespace', 'jobs', '--values', '-'], values)).map(
    (document) => document.toJS(),
  );
const createRelease = (t: TestContext, values: object, directory = mkdtempSync(join(folder, 'release-'))) =>
  createPods(t, render(values), SECRETS, directory);

describe('the Helm chart', { skip, concurrency: true }, () => {
  test('each mode passes helm lint, creates no Secret and renders identically every time', () => {
    for (const values of VARIANTS) {
      helm(['lint', '--strict', CHART, '--values', '-'], values);
      const resources = render(values);
      assert.deepEqual(render(values), resources);
      assert.ok(resources.every(({ kind }) => kind !== 'Secret'));
      assert.partialDeepStrictEqual(findResource(resources, 'PodDisruptionBudget').spec, { maxUnavailable: 1 });
    }
  });

  test('each mode is valid against the Kubernetes schemas', {
    skip: !hasVenv && 'python3-venv is not installed',
  }, async () => {
    const validator = await installSchemaValidator(folder);
    // The Prometheus Operator's resources are not part of the Kubernetes schemas.
    const builtIn = VARIANTS.flatMap((values) => render(values)).filter(
      ({ kind }) => !/PodMonitor|PrometheusRule/.test(kind),
    );
    const documents = new Set(builtIn.map((resource) => stringify(resource, { version: '1.1' })));
    writeFileSync(join(folder, 'rendered.yaml'), [...documents].join('---\n'));
    await validator.assertValid(['rendered.yaml'], documents.size);
  });

  test('the packaged chart has the rules of ops/prometheus, for the job that its PodMonitor sets', () => {
    const destination = mkdtempSync(join(folder, 'package-'));
    helm(['package', CHART, '--destination', destination]);
    const resources = render({ metrics: MONITORING }, join(destination, readdirSync(destination)[0] ?? ''));
    const rules = readFileSync(join(ROOT, 'ops', 'prometheus', 'alerts.yaml'), 'utf8');
    assert.deepEqual(
      findResource(resources, 'PrometheusRule').spec,
      parse(rules.replaceAll('job="xcron"', 'job="jobs/xcron"')),
    );
    assert.partialDeepStrictEqual(findResource(resources, 'PodMonitor').spec, {
      podMetricsEndpoints: [
        {
          authorization: { credentials: { name: 'xcron', key: 'metrics-token' } },
          relabelings: [{ targetLabel: 'job', replacement: 'jobs/xcron' }],
        },
      ],
    });
  });

  test('a pod beyond the replicas does not start, and neither does a sidecar with an unusable password', () => {
    for (const [values, pods] of [
      [{}, 1],
      [{ mode: 'sidecar' }, 3],
      [{ mode: 'sidecar', join: true, replicas: 5 }, 5],
    ]) {
      const { replicas, template } = findResource(render(values), 'StatefulSet').spec;
      assert.equal(replicas, pods);
      assertStartsOnly(template.spec, pods);
      if (pods === 3) assertChecksNatsPassword(template.spec.initContainers[1]);
    }
  });

  test('only a single pod stays in its Service while it stops', () => {
    const keepsPod = (mode: string): boolean =>
      render({ mode }).some(({ spec }) => spec?.publishNotReadyAddresses === true && spec.clusterIP !== 'None');
    assert.deepEqual([keepsPod('single'), keepsPod('sidecar')], [true, false]);
  });

  test('a pod listens on IPv6 too, unless extraEnv sets its address', () => {
    const listHosts = (values) =>
      findResource(render(values), 'StatefulSet')
        .spec.template.spec.containers[0].env.filter(({ name }) => name === 'XCRON_HTTP_HOST')
        .map(({ value }) => value);
    assert.deepEqual(listHosts({}), ['::']);
    assert.deepEqual(listHosts({ extraEnv: [{ name: 'XCRON_HTTP_HOST', value: '0.0.0.0' }] }), ['0.0.0.0']);
  });

  test('a node accepts the settings for backups to a bucket', async (t) => {
    const [pod] = await createRelease(t, {
      backup: { s3: { ...S3, addressing: 'virtual' }, keep: 48 },
      settings: { 'max-in-flight': 512 },
    });
    assert.deepEqual(validateEnvironment({ ...pod?.environment }), []);
    assert.partialDeepStrictEqual(pod?.environment, {
      ...SECRETS.bucket,
      XCRON_BACKUP_TO: S3.url,
      XCRON_BACKUP_S3_ENDPOINT: S3.endpoint,
      XCRON_BACKUP_S3_ADDRESSING: 'virtual',
      XCRON_BACKUP_KEEP: '48',
      XCRON_MAX_IN_FLIGHT: '512',
    });
  });

  test('a node accepts the settings of single sign-on, with the grants as a list or as text', async (t) => {
    const grants = ['Platform Team=admin', 'billing=editor:billing'];
    for (const given of [grants, grants.join(',')]) {
      const settings = { 'oidc-issuer': 'https://login.example', 'oidc-audience': 'xcron', 'oidc-grants': given };
      const [pod] = await createRelease(t, { settings });
      assert.deepEqual(validateEnvironment({ ...pod?.environment }), []);
      assert.equal(pod?.environment.XCRON_OIDC_GRANTS, grants.join(','));
    }
    assert.throws(() => render({ settings: { 'oidc-grants': ['cn=ops,ou=teams=admin'] } }), /oidc-grants/);
  });

  test('a node accepts the mail settings', async (t) => {
    const [pod] = await createRelease(t, { mail: MAIL, settings: { 'on-failure-url': 'mailto:ops@a.example' } });
    assert.deepEqual(validateEnvironment({ ...pod?.environment }), []);
    assert.partialDeepStrictEqual(pod?.environment, {
      XCRON_SMTP_URL: MAIL.smtpUrl,
      XCRON_SMTP_LOGIN: SECRETS.relay?.['smtp-login'],
      XCRON_MAIL_FROM: MAIL.from,
      XCRON_MAIL_ALLOW: 'a.example,ops@b.example',
    });
  });

  test('the pod options reach the pod, and Prometheus gets the metrics token', () => {
    const resources = render(POD_OPTIONS);
    const { spec } = findResource(resources, 'StatefulSet');
    assert.partialDeepStrictEqual(spec, {
      template: {
        metadata: { labels: POD_OPTIONS.podLabels },
        spec: {
          serviceAccountName: 'xcron',
          priorityClassName: 'critical',
          securityContext: POD_OPTIONS.podSecurityContext,
          volumes: POD_OPTIONS.extraVolumes,
          containers: [{ securityContext: POD_OPTIONS.securityContext, volumeMounts: POD_OPTIONS.extraVolumeMounts }],
        },
      },
    });
    assert.doesNotMatch(JSON.stringify(spec), /runAsUser|AWS_ACCESS_KEY_ID/);
    assert.partialDeepStrictEqual(findResource(resources, 'ServiceAccount').metadata, {
      name: 'xcron',
      annotations: { role: 'backups' },
    });
    assert.partialDeepStrictEqual(findResource(resources, 'PodMonitor').spec, {
      podMetricsEndpoints: [{ authorization: { credentials: { key: 'scrape' } } }],
    });
  });

  test('the metrics token reads only the metrics, even without a leader', async (t) => {
    const pods = await createRelease(t, { mode: 'sidecar', metrics: { tokenKey: 'scrape' } });
    const [pod = assert.fail('no pod'), ...others] = pods;
    await Promise.all(pods.map((one) => one.start()));
    for (const path of ['/v1/tasks', '/v1/cluster', '/v1/tokens', '/v1/tasks?/metrics'])
      assert.equal((await request(pod, path, metricsToken)).status, 401, path);
    assert.equal((await request(pod, '/metrics', random())).status, 401);
    await Promise.all(others.map((other) => other.stop('SIGKILL')));
    const scrape = async (): Promise<string> => (await request(pod, '/metrics', metricsToken)).text();
    await until(async () => /^xcron_ready.* 0$/m.test(await scrape()), scrape);
  });

  test('impossible values are rejected with their cause', () => {
    for (const [values, message] of [
      [{ image: {} }, /image\.repository is required/],
      [{ mode: 'cluster' }, /mode.*single.*sidecar.*external/],
      [{ replicas: 2 }, /replicas/],
      [{ replicas: 3 }, /replicas requires mode/],
      [{ mode: 'sidecar', replicas: 5 }, /replicas requires join/],
      [{ fullnameOverride: 'x'.repeat(31) }, /cannot be part of a node ID/],
      [{ mode: 'external' }, /requires nats\.external\.urls/],
      [{ nats: { external: { urls: ['nats://nats.example'] } } }, /requires mode external/],
      [{ nats: { external: { clientCertificate: true } } }, /requires nats\.external\.tlsSecret/],
      [{ callbackCredentials: { tlsSecrets: ['gateway'] } }, /requires callbackCredentials\.existingSecret/],
      [
        { callbackCredentials: { existingSecret: 'shared' }, callbackSecrets: CALLBACK_SECRETS },
        /cannot use the Secret/,
      ],
      [{ join: true }, /join requires mode/],
      [{ serviceAccount: { annotations: { role: 'backups' } } }, /requires serviceAccount\.create/],
      [{ podLabels: { 'app.kubernetes.io/name': 'other' } }, /podLabels cannot change/],
      [{ backup: { s3: { existingSecret: 'bucket' } } }, /set backup\.s3\.url/],
      [{ backup: { s3: S3, existingClaim: 'backups' } }, /one destination/],
      [{ metrics: { prometheusRule: { enabled: true } } }, /would match no metrics/],
      [{ settings: { 'api-token': 'x' } }, /settings\.api-token is a credential/],
      [{ mail: { smtpUrl: MAIL.smtpUrl } }, /requires both mail\.smtpUrl and mail\.from/],
      [{ mail: { ...MAIL, oauth: 'mail' } }, /mail\.oauth requires callbackCredentials/],
      [{ settings: { 'smtp-login': 'a:b' } }, /settings\.smtp-login is a credential/],
      [{ settings: { 'http-port': 80 } }, /settings\.http-port conflicts/],
    ] as const)
      assert.throws(() => render(values), message);
  });

  test('a single node uses shared and per-namespace secrets, serves metrics and stops gracefully', async (t) => {
    const sink = await openTestSink(t);
    const [pod = assert.fail('no pod'), ...others] = await createRelease(t, { callbackSecrets: CALLBACK_SECRETS });
    assert.equal(others.length, 0);
    await pod.start();
    const query = ['common', 'billing'].map((name) => `${name}=\${secret:${name}}`).join('&');
    await connect({ url: pod.url, token, namespace: 'mail' }).create({
      schedule: new Date(),
      callback: { url: `${sink.url}/?${query}` },
    });
    await until(
      () => sink.received.length > 0,
      () => 'no callback arrived',
    );
    assert.equal(sink.received[0]?.path, '/?common=shared-value&billing=mail-value');
    assert.match(await (await request(pod, '/metrics')).text(), /^xcron_ready.* 1$/m);
    assert.equal(await pod.stop('SIGTERM'), 0);
  });

  test('a running pod presents the renewed client certificate of a TLS Secret', async (t) => {
    const identity = createSelfSigned('localhost');
    const clients = new Set<unknown>();
    const target = createServer({ ...identity, requestCert: true, rejectUnauthorized: false }, (request, response) => {
      clients.add((request.socket as TLSSocket).getPeerCertificate().subject?.CN);
      response.end();
    });
    await once(target.listen(0, '127.0.0.1'), 'listening');
    t.after(() => void target.close());
    const url = `https://localhost:${portOf(target)}`;
    const file = `[certificate.a]\norigins = ["${url}"]\ncert_file = "gateway/tls.crt"\nkey_file = "gateway/tls.key"`;
    const issueSecrets = (name: string): Secrets => {
      const { cert, key } = createSelfSigned(name);
      const credentials = { 'credentials.toml': file, 'ca.crt': identity.cert };
      return { ...SECRETS, credentials, gateway: { 'tls.crt': cert, 'tls.key': key } };
    };
    const extraEnv = [{ name: 'NODE_EXTRA_CA_CERTS', value: '/etc/xcron/credentials/ca.crt' }];
    const resources = render({ callbackCredentials: CALLBACK_CREDENTIALS, extraEnv });
    assert.doesNotMatch(JSON.stringify(resources), /subPath/);
    const directory = mkdtempSync(join(folder, 'release-'));
    const [pod = assert.fail('no pod')] = await createPods(t, resources, issueSecrets('first'), directory);
    await pod.start();
    await connect({ url: pod.url, token }).create({ schedule: '@every 1s', callback: { url } });
    await until(() => clients.has('first'), pod.output);
    pod.updateVolumes({ resources, secrets: issueSecrets('renewed') });
    await until(() => clients.has('renewed'), pod.output);
  });

  test('three pods with sidecars survive the loss of the leader and a graceful shutdown', async (t) => {
    const sink = await openTestSink(t);
    const pods = await createRelease(t, { mode: 'sidecar' });
    await Promise.all(pods.map((pod) => pod.start()));
    const id = await assertCallsTarget(pods, sink);
    const killed = await waitForLeader(pods);
    await killed.stop('SIGKILL');
    await assertCallsTarget(
      pods.filter((pod) => pod !== killed),
      sink,
    );
    await killed.start();
    assert.equal((await connect({ url: killed.url, token }).get(id))?.id, id);
    await waitForThreeVoters(pods);
    const stopped = await waitForLeader(pods);
    assert.equal(await stopped.stop('SIGTERM'), 0);
    await assertCallsTarget(
      pods.filter((pod) => pod !== stopped),
      sink,
    );
  });

  test('three pods on an existing NATS are restored from the scheduled backup of a single node', async (t) => {
    const sink = await openTestSink(t);
    const directory = mkdtempSync(join(folder, 'restore-'));
    const backup = { existingClaim: 'backups', interval: '1s' };
    const [single = assert.fail('no pod')] = await createRelease(t, { backup }, directory);
    await single.start();
    const id = await assertCallsTarget([single], sink);
    // The first backup to finish may have started before the task existed.
    const lastBackupTimes = new Set<string | undefined>();
    const hasTwoNewBackups = async (): Promise<boolean> => {
      const metrics = await (await request(single, '/metrics')).text();
      return lastBackupTimes.add(/^xcron_backup_last_success_timestamp_seconds.*/m.exec(metrics)?.[0]).size > 2;
    };
    await until(hasTwoNewBackups, () => 'the node took no scheduled backups');
    await single.stop('SIGKILL');

    const nats = await startNatsServer({ flags: ['--user', 'xcron', '--pass', natsPassword] });
    t.after(() => nats.kill('SIGKILL'));
    const values = {
      fullnameOverride: 'restored',
      existingSecret: 'xcron',
      mode: 'external',
      nats: { external: { urls: [nats.url] } },
      backup: { existingClaim: 'backups' },
      join: true,
    };
    const pods = await createRelease(t, values, directory);
    const [first = assert.fail('no pod'), , last = assert.fail('no third pod')] = pods;
    await first.exec(
      'store',
      'restore',
      '/var/backups/xcron/scheduled',
      '--data-dir',
      '/var/lib/xcron/data',
      '--node-id',
      first.name,
    );
    await Promise.all(pods.map((pod) => pod.start()));
    await waitForThreeVoters(pods);
    assert.equal((await connect({ url: last.url, token }).get(id))?.id, id);
    await assertCallsTarget(pods, sink);
  });
});

async function openTestSink(t: TestContext): Promise<Sink> {
  const sink = await openSink();
  t.after(() => sink.close());
  return sink;
}

function request({ url }: Pod, path: string, bearer = token): Promise<Response> {
  return fetch(`${url}${path}`, { headers: { authorization: `Bearer ${bearer}` } });
}

async function waitForLeader(pods: readonly Pod[]): Promise<Pod> {
  let leader: Pod | undefined;
  const findLeader = async (): Promise<boolean> => {
    for (const pod of pods)
      if (/^xcron_leader\b.* 1$/m.test(await (await request(pod, '/metrics')).text())) leader = pod;
    return leader !== undefined;
  };
  await until(findLeader, () => 'no pod became the leader');
  return leader ?? assert.fail('no leader');
}

async function waitForThreeVoters(pods: readonly Pod[]): Promise<void> {
  const leader = await waitForLeader(pods);
  let members: readonly { readonly kind: string }[] = [];
  const hasThreeVoters = async (): Promise<boolean> => {
    ({ members = [] } = (await (await request(leader, '/v1/cluster')).json()) as { members?: typeof members });
    return members.filter(({ kind }) => kind === 'voter').length === 3;
  };
  await until(hasThreeVoters, () => JSON.stringify(members));
}

/** Creates a task that is due now, waits for its callback, and returns its ID. */
async function assertCallsTarget(pods: readonly Pod[], sink: Sink): Promise<string> {
  const { url } = await waitForLeader(pods);
  const { id } = await connect({ url, token }).create({ schedule: new Date(), callback: { url: `${sink.url}/` } });
  await until(
    () => sink.taskIds.has(id),
    () => 'no callback arrived',
  );
  return id;
}
