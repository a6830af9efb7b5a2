import { useEffect, useId, useState } from 'preact/hooks';
import { PAYLOAD_SEARCH_NOTE } from '../../tasks/task-summary.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { ClusterOperation } from '../cluster/operation.ts';
import { OperationDialog } from '../cluster/operation-dialog.tsx';
import { ProblemAlert } from '../components/alert.tsx';
import { Dialog } from '../components/dialog.tsx';
import { areShortcutsOn, isTyping } from '../components/keyboard-help.tsx';
import { escapeBidiOverrides } from '../components/names.ts';
import { scopePath } from '../components/namespace.tsx';
import { pluralize } from '../components/numbers.ts';
import { useUser } from '../components/permission.tsx';
import type { PageContext } from '../page.ts';
import { registerSearchOpener } from './open-search.ts';
import { type SearchResults, searchTasksAndRuns } from './query.ts';
import { type SearchResult, searchPagesAndActions } from './results.ts';

/** The delay before typed text is searched. It is long enough to span the pause between two keystrokes. */
const DEBOUNCE_MS = 200;

/** The global search. Ctrl-K or ⌘K opens it on every page, even while an input has the focus. */
export function GlobalSearch({ page }: { readonly page: PageContext }) {
  const [initialText, setInitialText] = useState<string | null>(null);
  const [operation, setOperation] = useState<ClusterOperation | null>(null);
  useEffect(() => registerSearchOpener(setInitialText), []);
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent): void => {
      if (!isSearchKey(event) || document.querySelector('dialog[open]') !== null) return;
      event.preventDefault();
      setInitialText('');
    };
    document.addEventListener('keydown', onKeyDown);
    return () => document.removeEventListener('keydown', onKeyDown);
  }, []);
  const onSelect = ({ destination }: SearchResult): void => {
    setInitialText(null);
    if (typeof destination !== 'string') setOperation(destination);
    // The debugger is a separate HTML page, so fragments are resolved against the dashboard's URL.
    else location.assign(destination.startsWith('#') ? `./${destination}` : destination);
  };
  return (
    <>
      {initialText === null ? null : (
        <SearchDialog page={page} initialText={initialText} onSelect={onSelect} onClose={() => setInitialText(null)} />
      )}
      {operation === null ? null : (
        <OperationDialog
          client={page.client}
          operation={operation}
          onClose={() => setOperation(null)}
          onDone={() => undefined}
        />
      )}
    </>
  );
}

/** Ctrl-K and ⌘K also work while the user types. The "/" key does not, and can be disabled. */
function isSearchKey({ key, ctrlKey, metaKey, altKey, target }: KeyboardEvent): boolean {
  if (altKey) return false;
  return ctrlKey || metaKey ? key === 'k' : key === '/' && areShortcutsOn() && !isTyping(target);
}

interface SearchDialogProps {
  readonly page: PageContext;
  /** The initial search text. */
  readonly initialText: string;
  readonly onSelect: (result: SearchResult) => void;
  readonly onClose: () => void;
}

/** A combobox: the focus stays in the input, and the arrow keys move through the results (ARIA Authoring Practices). */
function SearchDialog({ page, initialText, onSelect, onClose }: SearchDialogProps) {
  const [typed, setTyped] = useState(initialText);
  const text = typed.trim();
  const { results: tasks, isTruncated, isBusy, problem } = useSearchResults(page, text);
  const results = [...tasks, ...searchPagesAndActions(text, useUser()?.role ?? null)];
  const [picked, pick] = useState<string | null>(null);
  const [isEnterPending, setEnterPending] = useState(false);
  const at = Math.max(
    0,
    results.findIndex(({ id }) => id === picked),
  );
  const current = results[at];
  const list = useId();
  useEffect(() => {
    document.getElementById(`${list}-${at}`)?.scrollIntoView({ block: 'nearest' });
  }, [list, at]);
  // If the user presses Enter while the search is loading, the first new result is selected, not a stale one.
  useEffect(() => {
    if (!isEnterPending || isBusy) return;
    setEnterPending(false);
    if (current !== undefined) onSelect(current);
  }, [isEnterPending, isBusy]);
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = event.key === 'ArrowDown' ? 1 : event.key === 'ArrowUp' ? -1 : 0;
    if (step !== 0) pick(results[(at + step + results.length) % results.length]?.id ?? null);
    else if (event.key !== 'Enter' || event.isComposing) return;
    else if (picked !== null && current !== undefined) onSelect(current);
    else setEnterPending(true);
    event.preventDefault();
  };
  return (
    <Dialog title="Search" onClose={onClose}>
      <input
        class="input"
        type="text"
        role="combobox"
        aria-label="Name, key, URL, payload, tag or id"
        aria-autocomplete="list"
        aria-expanded={results.length > 0}
        aria-controls={results.length > 0 ? list : undefined}
        aria-activedescendant={current === undefined ? undefined : `${list}-${at}`}
        placeholder="Name, key, URL, payload, tag or id"
        autocomplete="off"
        spellcheck={false}
        value={typed}
        onInput={(event) => {
          setTyped(event.currentTarget.value);
          pick(null);
          setEnterPending(false);
        }}
        onKeyDown={onKeyDown}
      />
      <ProblemAlert problem={problem} />
      {results.length === 0 ? null : (
        <div id={list} class="finds" role="listbox" aria-label="Results">
          {results.map((result, index) => (
            // The input handles the keyboard events.
            // biome-ignore lint/a11y/useKeyWithClickEvents: see above
            // biome-ignore lint/a11y/useFocusableInteractive: the focus stays in the field
            <div
              key={result.id}
              id={`${list}-${index}`}
              class="find"
              role="option"
              aria-selected={index === at}
              onClick={() => onSelect(result)}
            >
              <span class="find-title">
                <bdi class="strong">{escapeBidiOverrides(result.title)}</bdi>
                <span class="small quiet">{result.kind}</span>
              </span>
              {result.detail === '' ? null : (
                <span class="small quiet find-detail">{escapeBidiOverrides(result.detail)}</span>
              )}
            </div>
          ))}
        </div>
      )}
      <p class="small quiet" role="status">
        {isBusy
          ? 'Searching …'
          : results.length > 0
            ? text === ''
              ? ''
              : `${pluralize(results.length, 'result', 'results')}${isTruncated ? '. Refine the search to see the others.' : ''}`
            : problem === null
              ? `No task has this text in its name, key, URL or payload, or as its tag or id. ${PAYLOAD_SEARCH_NOTE}`
              : ''}
      </p>
    </Dialog>
  );
}

interface SearchState extends SearchResults {
  readonly isBusy: boolean;
  readonly problem: RequestProblem | null;
}

const EMPTY_STATE: SearchState = { results: [], isTruncated: false, isBusy: false, problem: null };

function useSearchResults({ client }: PageContext, text: string): SearchState {
  const [state, setState] = useState({ ...EMPTY_STATE, text: '' });
  const listPath = scopePath(useUser()?.namespace ?? '', 'v1/tasks');
  useEffect(() => {
    if (text === '') {
      setState({ ...EMPTY_STATE, text });
      return;
    }
    const controller = new AbortController();
    const { signal } = controller;
    const timer = setTimeout(async () => {
      const onResults = (partial: SearchResults): void => setState({ ...partial, text, isBusy: true, problem: null });
      const problem = await searchTasksAndRuns({ client, listPath, text, signal, onResults });
      if (!signal.aborted) setState((before) => ({ ...before, text, isBusy: false, problem }));
    }, DEBOUNCE_MS);
    return () => {
      clearTimeout(timer);
      controller.abort();
    };
  }, [client, listPath, text]);
  return { ...state, isBusy: state.isBusy || state.text !== text };
}
