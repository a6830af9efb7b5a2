/** Removes one of xcron's own folders with everything in it. For any other folder, this throws and removes nothing. */
export function removeOwn(path: string): void;
/** Whether the path is in a temporary folder of xcron, or in a folder that the project's own commands fill. */
export function isOwn(path: string): boolean;
