import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { removeOwn } from '../../../../ops/tools/remove-own.mjs';
import { UI_BYTES_MAX } from '../../../../src/api/http/limits.ts';
import { readUiFiles } from '../../../../src/api/http/routes/ui-files.ts';
import { createTestServer } from '../test-server.ts';

const SCRIPT = 'console.log("a");'.repeat(20);

function createBuildDirectory(t: TestContext): string {
  const outside = mkdtempSync(join(tmpdir(), 'xcron-ui-files-'));
  t.after(() => removeOwn(outside));
  writeFileSync(join(outside, 'secret.js'), 'secret');
  const directory = join(outside, 'ui');
  mkdirSync(join(directory, 'assets'), { recursive: true });
  writeFileSync(join(directory, 'index.html'), '<title>tasks</title>');
  writeFileSync(join(directory, 'debug.html'), '<title>debugger</title>');
  writeFileSync(join(directory, 'theme.js'), 'theme');
  writeFileSync(join(directory, 'built-from.json'), '[]');
  writeFileSync(join(directory, 'assets', 'index-abc123.js'), SCRIPT);
  return directory;
}

describe('serving the dashboard', () => {
  test('the dashboard loads without a token, while the API requires one', async (t) => {
    const { inject } = createTestServer({ uiDirectory: createBuildDirectory(t), token: 'secret-token' });
    const page = await inject('GET', '/');
    assert.deepEqual([page.status, page.text], [200, '<title>tasks</title>']);
    assert.equal((await inject('GET', '/debug')).text, '<title>debugger</title>');
    assert.equal((await inject('HEAD', '/')).status, 200);
    assert.equal((await inject('GET', '/v1/tasks')).status, 401);
  });

  test('a dashboard page with a trailing slash gets a relative redirect to the page', async (t) => {
    const { inject } = createTestServer({ uiDirectory: createBuildDirectory(t) });
    const { status, headers } = await inject('GET', '/debug/');
    assert.deepEqual([status, headers.location], [308, '../debug']);
    assert.equal((await inject('GET', '/assets/')).status, 404);
  });

  test('the dashboard’s Content Security Policy forbids inline code, framing and other hosts', async (t) => {
    const { inject } = createTestServer({ uiDirectory: createBuildDirectory(t) });
    for (const path of ['/', '/debug', '/theme.js', '/assets/index-abc123.js']) {
      const { headers } = await inject('GET', path);
      const policy = String(headers['content-security-policy']);
      assert.match(policy, /^default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self';/);
      assert.match(policy, /base-uri 'none'; form-action 'none'; frame-ancestors 'none'$/);
      assert.ok(!policy.includes('unsafe'));
      assert.equal(headers['x-content-type-options'], 'nosniff');
      assert.equal(headers['referrer-policy'], 'no-referrer');
    }
  });

  test('hashed assets are cached as immutable, and other files are revalidated by ETag', async (t) => {
    const { inject } = createTestServer({ uiDirectory: createBuildDirectory(t) });
    const asset = await inject('GET', '/assets/index-abc123.js');
    assert.match(String(asset.headers['cache-control']), /immutable/);
    for (const path of ['/', '/debug', '/theme.js']) {
      const { headers } = await inject('GET', path);
      assert.equal(headers['cache-control'], 'no-cache');
      const again = await inject('GET', path, { headers: { 'if-none-match': String(headers.etag) } });
      assert.deepEqual([again.status, again.text], [304, '']);
    }
  });

  test('dashboard files are gzipped for clients that accept gzip', async (t) => {
    const files = readUiFiles(createBuildDirectory(t));
    const request = { acceptEncoding: 'br, gzip', ifNoneMatch: undefined };
    const { headers, body } = await files.respond('/assets/index-abc123.js', request);
    assert.equal(headers['content-encoding'], 'gzip');
    assert.equal(gunzipSync(Buffer.from(body)).toString(), SCRIPT);
  });

  test('path traversal cannot reach files outside the dashboard build', async (t) => {
    const { inject } = createTestServer({ uiDirectory: createBuildDirectory(t) });
    const out = [
      '/../secret.js',
      '/assets/../../secret.js',
      '/%2e%2e/secret.js',
      '/..%2fsecret.js',
      '/built-from.json',
    ];
    for (const path of [...out, '/assets/', '/assets', '/index.html', '/assets/none.js']) {
      assert.equal((await inject('GET', path)).status, 404, path);
    }
    assert.equal((await inject('POST', '/')).status, 405);
  });

  test('the dashboard is served under the base path, which redirects to its trailing slash', async (t) => {
    const { inject } = createTestServer({ uiDirectory: createBuildDirectory(t), basePath: '/tools/scheduler' });
    assert.equal((await inject('GET', '/tools/scheduler/')).status, 200);
    assert.equal((await inject('GET', '/tools/scheduler/debug')).status, 200);
    const { status, headers } = await inject('GET', '/tools/scheduler');
    assert.deepEqual([status, headers.location], [308, 'scheduler/']);
    assert.equal((await inject('GET', '/')).status, 404);
  });

  test('a missing or oversized dashboard build yields a 404 with build instructions', async (t) => {
    const tooLarge = createBuildDirectory(t);
    writeFileSync(join(tooLarge, 'assets', 'huge.js'), Buffer.alloc(UI_BYTES_MAX));
    for (const uiDirectory of [join(tmpdir(), 'xcron-no-such-folder'), tooLarge]) {
      const { inject } = createTestServer({ uiDirectory });
      for (const path of ['/', '/debug']) {
        const { status, text } = await inject('GET', path);
        assert.equal(status, 404);
        assert.match(text, /"npm run ui" builds it/);
      }
      assert.equal((await inject('GET', '/v1/tasks')).status, 200);
    }
  });
});
