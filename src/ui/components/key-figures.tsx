import type { LucideIcon } from 'lucide-preact';
import type { ComponentChildren } from 'preact';

export interface KeyFigure {
  readonly label: string;
  /** Null if the value is not known. */
  readonly value: ComponentChildren;
  readonly icon?: LucideIcon;
  readonly detail?: ComponentChildren;
  readonly tone?: 'good' | 'warn' | 'bad' | undefined;
  readonly href?: string;
}

/** A row of large figures at the top of a page. */
export function KeyFigures({ label, figures }: { readonly label: string; readonly figures: readonly KeyFigure[] }) {
  return (
    <ul class="card key-figures" aria-label={label}>
      {figures.map(({ label, value, icon: Icon, detail, tone, href }) => {
        const content = (
          <>
            <span class="key-figure-label">
              {Icon === undefined ? null : <Icon size={14} aria-hidden="true" />}
              {label}
            </span>{' '}
            <span class={`key-figure-value${tone === undefined ? '' : ` tone-${tone}`}`}>{value ?? '–'}</span>{' '}
            {detail === undefined ? null : <span class="quiet small">{detail}</span>}
          </>
        );
        return <li key={label}>{href === undefined ? <div>{content}</div> : <a href={href}>{content}</a>}</li>;
      })}
    </ul>
  );
}
