import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

/** This package contains the official Kubernetes schemas. */
const VALIDATOR = 'kubernetes-validate==1.37.0';
/** The oldest version that the manifests and the chart support, and the newest that the package knows. */
const VERSIONS = ['1.30', '1.37'];

interface SchemaValidator {
  /** Rejects unless the files hold exactly `resourceCount` resources, each valid in all supported versions. */
  assertValid(files: readonly string[], resourceCount: number): Promise<void>;
}

/** Installs the validator into a Python virtual environment in `folder`, which is also the base of relative paths. */
export async function installSchemaValidator(folder: string): Promise<SchemaValidator> {
  const run = (command: string, ...args: readonly string[]) =>
    promisify(execFile)(command, args, { cwd: folder }).catch((error: Error & { stdout?: string }) => {
      error.message += error.stdout ?? '';
      throw error;
    });
  await run('python3', '-m', 'venv', '.');
  await run('bin/pip', 'install', '--quiet', '--disable-pip-version-check', VALIDATOR);
  return {
    async assertValid(files, resourceCount) {
      for (const version of VERSIONS) {
        const { stdout, stderr } = await run(
          'bin/kubernetes-validate',
          '--strict',
          '--kubernetes-version',
          version,
          ...files,
        );
        assert.equal(`${stdout}${stderr}`.match(/ passed /g)?.length, resourceCount, `${stdout}${stderr}`);
      }
    },
  };
}
