/** Opens the page's single search dialog. The header, the keyboard shortcuts and the lists all use it. */
type SearchOpener = (text: string) => void;

let opener: SearchOpener = () => {};

export const openSearch: SearchOpener = (text) => opener(text);

/** Registers the function that opens the search dialog, and returns a function that unregisters it. */
export function registerSearchOpener(open: SearchOpener): () => void {
  opener = open;
  return () => {
    opener = () => {};
  };
}
