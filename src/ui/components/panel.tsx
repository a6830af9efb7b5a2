import type { LucideIcon } from 'lucide-preact';
import type { ComponentChildren } from 'preact';

interface PanelProps {
  readonly title: string;
  readonly icon?: LucideIcon;
  /** A count or a short remark after the title. */
  readonly note?: ComponentChildren;
  readonly actions?: ComponentChildren;
  /** Pads the content. Tables and lists bring their own padding. */
  readonly isPadded?: boolean;
  readonly children: ComponentChildren;
}

/** A titled section of a page. */
export function Panel({ title, icon: Icon, note, actions, isPadded = false, children }: PanelProps) {
  return (
    <section class="card panel" aria-label={title}>
      <div class="panel-head">
        {Icon === undefined ? null : <Icon size={15} aria-hidden="true" />}
        <h2>{title}</h2>
        {note === undefined ? null : <span class="quiet small">{note}</span>}
        {actions === undefined ? null : <div class="buttons">{actions}</div>}
      </div>
      {isPadded ? <div class="card-body">{children}</div> : children}
    </section>
  );
}
