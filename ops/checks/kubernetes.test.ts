import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../scripts/remove-own.mjs';
import { hasVenv } from './python.ts';

/** This package contains the official Kubernetes schemas. */
const VALIDATOR = 'kubernetes-validate==1.37.0';
/** The oldest version that the manifests support, and the newest that the package knows. */
const VERSIONS = ['1.30', '1.37'];
const MANIFESTS = join(import.meta.dirname, '..', 'kubernetes');
/** Builds the manifests as `kubectl apply -k` does before it sends anything. */
const KUSTOMIZE = 'sigs.k8s.io/kustomize/kustomize/v5@v5.7.1';
/** kustomize needs Go 1.22. Debian 12, whose package other checks may install, has 1.19. */
const hasGo = Number(/go1\.(\d+)/.exec(spawnSync('go', ['version'], { encoding: 'utf8' }).stdout ?? '')?.[1]) >= 22;

test('the Kubernetes manifests are valid against the Kubernetes schemas', {
  skip: !hasVenv && 'python3-venv is not installed',
}, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-kubernetes-'));
  t.after(() => removeOwn(folder));
  const run = (command: string, ...args: readonly string[]) => {
    const { status, stdout, stderr } = spawnSync(command, args, { cwd: folder, encoding: 'utf8' });
    return { status, stdout, output: `${stdout}${stderr}` };
  };
  const assertSucceeds = (command: string, ...args: readonly string[]): string => {
    const { status, stdout, output } = run(command, ...args);
    assert.equal(status, 0, output);
    return stdout;
  };
  const assertValid = (...files: readonly string[]): void => {
    for (const version of VERSIONS) {
      const { status, output } = run('bin/kubernetes-validate', '--strict', '--kubernetes-version', version, ...files);
      assert.equal(status, 0, output);
      assert.equal(output.match(/ passed /g)?.length, 8, output);
    }
  };
  assertSucceeds('python3', '-m', 'venv', '.');
  assertSucceeds('bin/pip', 'install', '--quiet', '--disable-pip-version-check', VALIDATOR);
  const files = ['nats.yaml', 'xcron.yaml'].map((name) => join(MANIFESTS, name));
  assertValid(...files);
  // Negative control: the validator must reject a misnamed field.
  writeFileSync(join(folder, 'wrong.yaml'), readFileSync(files[1] ?? '', 'utf8').replace('serviceName', 'service'));
  assert.equal(run('bin/kubernetes-validate', '--strict', 'wrong.yaml').status, 1);

  await t.test(
    'the HTTPS overlay builds valid Kubernetes manifests',
    { skip: !hasGo && 'kustomize needs Go 1.22 or newer' },
    () => {
      const https = assertSucceeds('go', 'run', KUSTOMIZE, 'build', join(MANIFESTS, '..', 'kubernetes-https'));
      writeFileSync(join(folder, 'https.yaml'), https);
      assertValid('https.yaml');
      assert.equal(https.match(/scheme: HTTPS/g)?.length, 3);
      // An environment variable can refer only to those defined before it.
      assert.match(https, /name: SCHEME.*name: NAMESPACE.*value: \$\(SCHEME\):/s);
    },
  );
});
