import type { SpawnOptions } from 'node:child_process';

export function runChild(command: string, args: readonly string[], options?: SpawnOptions): Promise<number>;
export function runNode(node: string, args: readonly string[], options?: SpawnOptions): Promise<number>;
export function runPreparation<Value>(step: () => Promise<Value>): Promise<Value>;
