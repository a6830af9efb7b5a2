import type { AdminOperation } from '../../../src/api/admin/operation.ts';
import { ADMIN_OPERATIONS } from '../../../src/api/admin/operations.ts';
import { anyNodeSubject, broadcastSubject, singleNodeSubject } from '../../../src/api/admin/subjects.ts';
import { formatJson } from './example-format.ts';
import type { JsonSchema } from './fields.ts';
import { inlineCode, markdownTable, toSentence } from './markdown.ts';
import { NATS_EXAMPLES, type NatsExample } from './nats-examples.ts';

export function renderNatsSubjects(): string {
  const formOf = (subject: string): string => inlineCode(subject.replace('.read.', '.ACCESS.'));
  return markdownTable(
    ['subject', 'handled by'],
    [
      [formOf(anyNodeSubject('CLUSTER', { access: 'read', name: 'OPERATION' })), 'Any one node.'],
      [formOf(singleNodeSubject('CLUSTER', 'read', 'NODE', 'OPERATION')), 'That node.'],
      [
        formOf(broadcastSubject('CLUSTER', 'read', 'OPERATION')),
        'Every node, for reads and for changes with the scope `node`. Add `--replies=0` to see all replies.',
      ],
    ],
  );
}

export function renderNatsOperations(): string {
  const rows = ['read', 'admin'].flatMap((access) =>
    ['cluster', 'node'].map((scope) => [
      inlineCode(access),
      inlineCode(scope),
      ADMIN_OPERATIONS.filter((operation) => operation.access === access && operation.scope === scope)
        .map(({ name }) => `[${inlineCode(name)}](#${name})`)
        .join(', '),
    ]),
  );
  return [
    markdownTable(['access', 'scope', 'operations'], rows),
    ...ADMIN_OPERATIONS.map((operation) => renderSection(operation, NATS_EXAMPLES[operation.name])),
  ].join('\n\n');
}

function renderSection(operation: AdminOperation, example: NatsExample | undefined): string {
  const { name, access, scope, summary } = operation;
  if (example === undefined) throw new Error(`${name} has no example: add one to ops/tools/manual/nats-examples.ts`);
  const subject = scope === 'node' ? singleNodeSubject('demo', access, 'n2', name) : anyNodeSubject('demo', operation);
  const command = `nats request ${subject} '${JSON.stringify(example.input ?? {})}'`;
  return [
    `### ${name}`,
    toSentence(summary),
    `<!-- run by test/checks/nats-api.test.ts -->\n\`\`\`sh\n${command}\n\`\`\``,
    `\`\`\`json\n${formatJson(example.reply)}\n\`\`\``,
    renderFields(operation),
  ].join('\n\n');
}

/** Names the fields and errors. The HTTP reference describes the fields, which are the same there. */
function renderFields({ name, access, input, output, errors }: AdminOperation): string {
  const link = `http-api.md#${access === 'read' ? 'get' : 'post'}-v1cluster${name === 'status' ? '' : name}`;
  const namesOf = ({ properties = {} }: JsonSchema): readonly string[] => Object.keys(properties);
  const item = (label: string, values: readonly string[]): readonly string[] =>
    values.length === 0 ? [] : [`- ${label}: ${values.join(', ')}`];
  const inputs = namesOf(input).map(
    (field) => inlineCode(field) + (input.required?.includes(field) ? ' (required)' : ''),
  );
  return [
    ...item(`[Input](${link})`, inputs),
    ...item(`[Result](${link})`, namesOf(output).map(inlineCode)),
    ...item('Errors', errors.filter((code) => code !== 'outcome_unknown').map(inlineCode)),
  ].join('\n');
}
