import { spawnSync } from 'node:child_process';

/** On Debian, the module for virtual environments is in a package of its own, python3-venv. */
export const hasVenv = spawnSync('python3', ['-c', 'import venv, ensurepip']).status === 0;
