import type { ComponentChildren } from 'preact';
import { NewTaskLink } from './permission.tsx';

/** A card of grey placeholder lines for content that is loading. It appears only if loading is slow. */
export const Skeleton = ({ lines }: { readonly lines: number }) => (
  <div class="card">
    <SkeletonLines lines={lines} />
  </div>
);

/** The placeholder for a page whose real title is not known yet. */
export const LoadingPage = ({ title }: { readonly title: string }) => (
  <>
    <h1 class="unseen">{title}</h1>
    <Skeleton lines={10} />
  </>
);

/** Placeholder lines for use inside an existing card. */
export const SkeletonLines = ({ lines }: { readonly lines: number }) => (
  <div class="card-body skeleton" role="status" aria-label="Loading">
    {Array.from({ length: lines }, (_, line) => (
      <div key={line} class="skeleton-line" />
    ))}
  </div>
);

/** Explains why a list has no data, and what the user can do. */
export function EmptyState({ title, children }: { readonly title: string; readonly children?: ComponentChildren }) {
  return (
    <div class="empty">
      <h2>{title}</h2>
      {children}
    </div>
  );
}

/** The empty state that a new user sees first. */
export const NoTasksPlaceholder = () => (
  <EmptyState title="No tasks yet">
    <p>A task calls a URL at the right time: every night, each weekday at nine, or once in ten minutes from now.</p>
    <NewTaskLink>Create the first task</NewTaskLink>
  </EmptyState>
);
