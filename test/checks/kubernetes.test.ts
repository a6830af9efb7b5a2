import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { ROOT } from '../support/project-files.ts';
import { GO_MISSING, hasGo } from './go.ts';
import { installSchemaValidator } from './kubernetes-schemas.ts';
import { hasVenv } from './python.ts';

const MANIFESTS = join(ROOT, 'ops', 'kubernetes');
/** Builds the manifests as `kubectl apply -k` does before it sends anything. */
const KUSTOMIZE = 'sigs.k8s.io/kustomize/kustomize/v5@v5.8.3';

test('the Kubernetes manifests are valid against the Kubernetes schemas', {
  skip: !hasVenv && 'python3-venv is not installed',
}, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-kubernetes-'));
  t.after(() => removeOwn(folder));
  const validator = await installSchemaValidator(folder);
  const files = ['nats.yaml', 'xcron.yaml'].map((name) => join(MANIFESTS, name));
  await validator.assertValid(files, 8);
  // Negative control: the validator must reject a misnamed field.
  writeFileSync(join(folder, 'wrong.yaml'), readFileSync(files[1] ?? '', 'utf8').replace('serviceName', 'service'));
  await assert.rejects(validator.assertValid(['wrong.yaml'], 4), { code: 1 });

  await t.test('the HTTPS overlay builds valid Kubernetes manifests', { skip: !hasGo && GO_MISSING }, async () => {
    const overlay = join(MANIFESTS, '..', 'kubernetes-https');
    const https = execFileSync('go', ['run', KUSTOMIZE, 'build', overlay], {
      cwd: folder,
      encoding: 'utf8',
      stdio: 'pipe',
    });
    writeFileSync(join(folder, 'https.yaml'), https);
    await validator.assertValid(['https.yaml'], 8);
    assert.equal(https.match(/scheme: HTTPS/g)?.length, 3);
    // An environment variable can refer only to those defined before it.
    assert.match(https, /name: SCHEME.*name: NAMESPACE.*value: \$\(SCHEME\):/s);
  });
});
