/** One section of a runbook, with its command blocks that are marked as runnable. */
export interface RunbookSection {
  readonly title: string;
  readonly blocks: readonly CommandBlock[];
}

export interface CommandBlock {
  readonly commands: string;
  readonly exit: number;
}

const MARKED = /<!-- run(?:: exit (\d+))? -->\n```sh\n([\s\S]*?)```/g;

/** The text before the first `##` counts as a section without a title. */
export function parseRunbookSections(markdown: string): readonly RunbookSection[] {
  return markdown.split(/^## /m).map((text, at) => ({
    title: at === 0 ? '' : text.slice(0, text.indexOf('\n')),
    blocks: [...text.matchAll(MARKED)].map(([, exit = '0', commands = '']) => ({ commands, exit: Number(exit) })),
  }));
}
