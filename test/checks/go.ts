import { findProgram } from '../../ops/tools/system-tools.ts';

/** The checks do not install Go, because Debian's package is older than `clients/go/go.mod` allows. */
export const hasGo = findProgram('go') !== null;

export const GO_MISSING = 'go is not on PATH: install Go 1.27 or newer from https://go.dev/dl';
