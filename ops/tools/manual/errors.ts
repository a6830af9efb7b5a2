import { ERROR_CATALOGUE, ERROR_CODES } from '../../../src/api/http/responses/error-catalogue.ts';

const INTRODUCTION = `# Error codes

The \`/v1\` API returns errors as \`application/problem+json\` (RFC 9457). Match on \`code\`, which is stable; \`detail\` is a
human-readable message, and \`errors\` identifies fields by JSON Pointer. The refusal of a valid schedule with no runs left also has
\`"reason": "schedule_ended"\`.

The [createTask API](create-task-api.md) returns HTTP 200 with a numeric \`code\`, unless an entry below says otherwise.
Several errors share one number, so read \`message\` for the cause.
`;

export function renderErrorsPage(): string {
  const sections = ERROR_CODES.map((code) => {
    const { number, status, title, meaning, remedy, wholeServer } = ERROR_CATALOGUE[code];
    const numericCode = wholeServer === true ? `${number}, also with HTTP ${status}` : String(number);
    return `## \`${code}\`\n\n${title}. HTTP ${status}; createTask API code ${numericCode}.\n\n${meaning}\n\nWhat to do: ${remedy}\n`;
  });
  return `${INTRODUCTION}\n${sections.join('\n')}`;
}
