import type { NewTask, Task } from '../../../src/client/types.ts';
import type { RequestFields, ResponseFields } from '../../../src/tasks/fields/field-types.ts';
import type { FieldName } from '../../../src/tasks/fields/task-fields.ts';

/**
 * The client's published types cannot import the server's. This file fails to compile if a field of `task-fields.ts`
 * is missing from the generated `Task` or the handwritten `NewTask`, or has another type there.
 */
({}) as ResponseFields satisfies Pick<Task, FieldName>;
({}) as Pick<Task, FieldName> satisfies ResponseFields;
({}) as RequestFields satisfies Pick<NewTask, FieldName>;
