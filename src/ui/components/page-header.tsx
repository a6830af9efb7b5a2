import type { ComponentChildren } from 'preact';

interface PageHeaderProps {
  readonly title: ComponentChildren;
  /** Links to the parent pages, outermost first. */
  readonly breadcrumbs?: readonly { readonly label: string; readonly href: string }[];
  /** Badges that follow the title. */
  readonly status?: ComponentChildren;
  readonly description?: ComponentChildren;
  /** The page's actions. */
  readonly children?: ComponentChildren;
}

export function PageHeader({ title, breadcrumbs = [], status, description, children }: PageHeaderProps) {
  return (
    <div class="page-header">
      {breadcrumbs.length === 0 ? null : (
        <nav class="breadcrumbs" aria-label="Breadcrumbs">
          {breadcrumbs.map(({ label, href }) => (
            <a key={href} href={href}>
              {label}
            </a>
          ))}
        </nav>
      )}
      <div class="title-row">
        <div class="page-title">
          <h1>{title}</h1>
          {status}
        </div>
        {children === undefined ? null : <div class="buttons">{children}</div>}
      </div>
      {description === undefined ? null : <div class="quiet">{description}</div>}
    </div>
  );
}
