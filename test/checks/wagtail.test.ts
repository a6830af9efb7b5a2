/** Runs Wagtail's project template on PostgreSQL, with the settings, the token and the worker of the Django guide. */
import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { findInitdb, startPostgres } from '../bench/postgres.ts';
import { runClientTestSuite } from '../client/client-suite-runner.ts';
import { openGuideNode } from '../e2e/guide-tokens.ts';
import { DJANGO_PAGE, listWorkerArguments, readGuideSettings } from './django-guide.ts';
import { hasVenv } from './python.ts';

const DJANGO_VERSIONS = ['5.2.20', '6.1.4'];
/** Wagtail's search is in modelsearch, which declares its task with django-tasks on every version of Django. */
const PACKAGES = ['wagtail==8.1.1', 'modelsearch==1.3.2', 'django-tasks==0.12.0', 'psycopg[binary]==3.3.11'];
const SCRIPT = join(import.meta.dirname, 'wagtail', 'publish_pages.py');

const formatDatabaseSettings = (port: string): string => `
INSTALLED_APPS += ["django.contrib.postgres"]
DATABASES["default"] = {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "USER": "postgres"}
DATABASES["default"].update(HOST="127.0.0.1", PORT=${port})
`;

for (const version of DJANGO_VERSIONS)
  test(`Wagtail on Django ${version} finds the ten pages that a bulk action has published`, async (t) => {
    const initdb = findInitdb();
    if (!hasVenv) return t.skip('python3-venv is not installed');
    if (initdb === null) return t.skip('the Debian package postgresql is not installed');
    const { url, folder, createNamedToken, start } = await openGuideNode(t);
    await using cleanup = new AsyncDisposableStack();
    const python = join(folder, 'venv', 'bin', 'python');
    async function run(program: string, ...args: readonly string[]): Promise<string> {
      const { exited, output } = start('', program, ...args);
      assert.equal(await exited, 0, output());
      return output();
    }

    await run('python3', '-m', 'venv', 'venv');
    await run(python, '-m', 'pip', '-q', 'install', '--no-compile', `django==${version}`, ...PACKAGES);
    await run(join(folder, 'venv', 'bin', 'wagtail'), 'start', 'shop', '.');
    const { port } = await startPostgres(cleanup, initdb);
    const guideSettings = readGuideSettings(url, await createNamedToken(DJANGO_PAGE, 'shop-django'));
    appendFileSync(join(folder, 'shop', 'settings', 'base.py'), formatDatabaseSettings(port) + guideSettings);
    await run(python, 'manage.py', 'migrate');

    const worker = start('', python, 'manage.py', ...listWorkerArguments());
    const report = await run(python, 'manage.py', 'shell', '-v0', '-c', `import runpy; runpy.run_path("${SCRIPT}")`);
    t.diagnostic(report.trim());
    assert.match(report, /^search finds 10 of 10 pages/m, `${report}\n${worker.output()}`);
    assert.doesNotMatch(worker.output(), /FAILED/);
    await t.test('the tests of the backend pass with django-tasks', (t) =>
      runClientTestSuite(t, 'python', python, '-B', 'test_django.py'),
    );
  });
