import { ok, type Result, refused } from '../lib/base/result.ts';
import { stripCodeFences } from './apply/pasted-yaml.ts';
import { getJsonField, getStringField } from './file-fields.ts';
import { documentToValue, jsonToYaml, parseYamlText, type TextSyntaxError } from './yaml-parser.ts';

/** A Kubernetes object, parsed from YAML or JSON. */
export interface KubernetesManifest {
  readonly value: unknown;
  /** Returns the line number of a field, or of its nearest ancestor if the field is missing. */
  readonly lineOf: (...path: readonly string[]) => number;
}

/**
 * Parses all documents in a YAML, JSON or NDJSON text. A document of kind List, as printed by `kubectl get`, is
 * expanded into its items.
 */
export function parseKubernetesManifests(source: string): Result<readonly KubernetesManifest[], TextSyntaxError> {
  const unfenced = stripCodeFences(source);
  const yaml = /^\s*(?:\{|\/[/*])/.test(unfenced) ? jsonToYaml(unfenced) : ok(unfenced);
  if (!yaml.ok) return refused({ line: yaml.error.line, message: `this is not JSON: ${yaml.error.message}` });
  const read = parseYamlText(yaml.value);
  if (!read.ok) return read;
  const { documents, lineAt } = read.value;
  const manifests: KubernetesManifest[] = [];
  for (const document of documents) {
    // An unquoted `{{ x }}` would make the parser print a process warning.
    document.options.logLevel = 'error';
    const value = documentToValue(document);
    if (!value.ok) return refused({ line: 1, message: value.error });
    manifests.push(...expandList({ value: value.value, lineOf: (...path) => lineAt(document.contents, path) }));
  }
  return ok(manifests);
}

function expandList(manifest: KubernetesManifest): readonly KubernetesManifest[] {
  if (Array.isArray(manifest.value))
    return manifest.value.map((value: unknown, at) => ({
      value,
      lineOf: (...path) => manifest.lineOf(String(at), ...path),
    }));
  const items = getJsonField(manifest.value, 'items');
  const [, kind] = /^(.*)List$/.exec(getStringField(manifest.value, 'kind')) ?? [];
  if (kind === undefined || !Array.isArray(items)) return [manifest];
  return items.map((item: object | null, at) => ({
    // The Kubernetes API states the kind only once, on the list (such as CronJobList), and not on each item.
    value: kind === '' ? item : { kind, ...item },
    lineOf: (...path) => manifest.lineOf('items', String(at), ...path),
  }));
}
