import { ensureSystemTools, GO, localMachine } from '../../ops/tools/system-tools.ts';

/** Whether Go is available. It is installed first if possible. */
export const hasGo = await ensureSystemTools([GO], localMachine, 'some of the checks need');
