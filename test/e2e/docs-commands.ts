/**
 * The expected outcome of a `sh` block in a docs page. Each block is run and must succeed, unless a comment before it
 * says otherwise:
 *
 *   <!-- exit 1 -->            the block exits with this code
 *   <!-- until TEXT -->        the block runs forever, and is stopped once it has printed TEXT
 *   <!-- run by FILE -->       another test runs the block
 */
export type ExpectedOutcome =
  | { readonly kind: 'exits'; readonly code: number }
  | { readonly kind: 'prints'; readonly text: string }
  | { readonly kind: 'elsewhere'; readonly file: string };

export interface ShellBlock {
  readonly commands: string;
  readonly expected: ExpectedOutcome;
}

const BLOCK = /(?:<!-- (.*?) -->\n)?```sh\n([\s\S]*?)```/g;

export const extractShellBlocks = (page: string): readonly ShellBlock[] =>
  [...page.matchAll(BLOCK)].map(([, directive, commands = '']) => ({ commands, expected: parseDirective(directive) }));

function parseDirective(directive: string | undefined): ExpectedOutcome {
  if (directive === undefined) return { kind: 'exits', code: 0 };
  const [, keyword, rest = ''] = /^(exit|until|run by) (.+)$/.exec(directive) ?? [];
  if (keyword === 'exit') return { kind: 'exits', code: Number(rest) };
  if (keyword === 'until') return { kind: 'prints', text: rest };
  if (keyword === 'run by') return { kind: 'elsewhere', file: rest };
  throw new Error(`"${directive}" before commands says nothing; known are exit, until and run by`);
}
