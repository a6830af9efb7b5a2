import type { NewTask, Task } from '../../src/client/types.ts';
import type { RequestFields, ResponseFields } from '../../src/tasks/fields/field-types.ts';
import type { FieldName } from '../../src/tasks/fields/task-fields.ts';

/**
 * The client's types are maintained manually, because the package ships them as one file without imports. This file
 * fails to compile if a field of `task-fields.ts` is missing there, or has another type.
 */
({}) as ResponseFields satisfies Pick<Task, FieldName>;
({}) as Pick<Task, FieldName> satisfies ResponseFields;
({}) as RequestFields satisfies Pick<NewTask, FieldName>;
