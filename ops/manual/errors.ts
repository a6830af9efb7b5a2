import { ERROR_CATALOGUE, ERROR_CODES } from '../../src/http/responses/error-catalogue.ts';

const INTRODUCTION = `# Errors

The full API (\`/v1/*\`) answers with the status and with \`application/problem+json\` (RFC 9457): \`code\` is stable, \`detail\` is for
people, \`errors\` names fields by JSON Pointer. The original API (\`/xcron/*\`) answers 200 with the number as \`code\` in its envelope;
only where "status too" stands does it answer with the status as well. Several errors share a number there: older clients know
the kind, the message says the rest.
`;

export function renderErrorsPage(): string {
  const sections = ERROR_CODES.map((code) => {
    const { number, status, title, meaning, remedy, wholeServer } = ERROR_CATALOGUE[code];
    const original = wholeServer === true ? `${number}, status too` : String(number);
    return `## \`${code}\`\n\n${title}. Status ${status}; original API ${original}.\n\n${meaning}\n\nWhat to do: ${remedy}\n`;
  });
  return `${INTRODUCTION}\n${sections.join('\n')}`;
}
