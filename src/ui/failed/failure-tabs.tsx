/** The two tabs for undelivered callbacks: runs that failed at their target, and runs that were skipped. */
const LISTS = [
  ['failed', 'Failed', '#/failed'],
  ['missed', 'Missed', '#/missed'],
] as const;

export function FailureTabs({ current }: { readonly current: 'failed' | 'missed' }) {
  return (
    <nav aria-label="Failure type">
      <ul class="list-tabs">
        {LISTS.map(([list, title, href]) => (
          <li key={list}>
            <a href={href} aria-current={list === current ? 'page' : undefined}>
              {title}
            </a>
          </li>
        ))}
      </ul>
    </nav>
  );
}
