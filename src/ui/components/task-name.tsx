import { escapeBidiOverrides, formatTaskLabel, type LabelledTask } from './names.ts';

/** Shows a task's name inside `<bdi>`, so that its writing direction does not affect the surrounding text. */
export const TaskName = ({ task }: { readonly task: LabelledTask }) => (
  <bdi>{escapeBidiOverrides(formatTaskLabel(task))}</bdi>
);

interface TaskLinkProps {
  readonly task: LabelledTask & { readonly id: string };
  readonly class?: string;
}

export const TaskLink = ({ task, class: style }: TaskLinkProps) => (
  <a class={style} href={`#/tasks/${task.id}`}>
    <TaskName task={task} />
  </a>
);
