/**
 * The expected outcome of a `sh` or `ts` block in a docs page. Each block is run and must succeed, unless a comment
 * before it says otherwise:
 *
 *   <!-- exit 1 -->            the block exits with this code
 *   <!-- until TEXT -->        the block runs forever, and is stopped once it has printed TEXT
 *   <!-- run by FILE -->       another test runs the block
 *   <!-- not run because … --> no test can run the block
 */
export type ExpectedOutcome =
  | { readonly kind: 'exits'; readonly code: number }
  | { readonly kind: 'prints'; readonly text: string }
  | { readonly kind: 'elsewhere'; readonly file: string }
  | { readonly kind: 'skipped' };

export interface CodeBlock {
  /** A `ts` block is a complete ES module. */
  readonly language: 'sh' | 'ts';
  readonly source: string;
  readonly expected: ExpectedOutcome;
}

const BLOCK = /(?:<!-- (.*?) -->\n)?```(sh|ts)\n([\s\S]*?)```/g;

export const extractCodeBlocks = (page: string): readonly CodeBlock[] =>
  [...page.matchAll(BLOCK)].map(([, directive, language, source = '']) => ({
    language: language === 'ts' ? 'ts' : 'sh',
    source,
    expected: parseDirective(directive),
  }));

function parseDirective(directive: string | undefined): ExpectedOutcome {
  if (directive === undefined) return { kind: 'exits', code: 0 };
  const [, keyword, rest = ''] = /^(exit|until|run by|not run because) (.+)$/.exec(directive) ?? [];
  if (keyword === 'exit') return { kind: 'exits', code: Number(rest) };
  if (keyword === 'until') return { kind: 'prints', text: rest };
  if (keyword === 'run by') return { kind: 'elsewhere', file: rest };
  if (keyword === 'not run because') return { kind: 'skipped' };
  throw new Error(`unknown directive "${directive}" before a code block; use exit, until, run by or not run because`);
}
