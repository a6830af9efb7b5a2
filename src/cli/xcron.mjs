#!/usr/bin/env node
// The entry point of the `xcron` command. It is plain JavaScript, so that an unsupported Node version can parse it and
// report that it is too old.
import { fileURLToPath } from 'node:url';
import { launch } from './launch/launch.mjs';
import { isClone } from './launch/runtime.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
// Node does not strip types under node_modules, so the published package contains compiled sources.
const entry = isClone(root) ? 'src/cli/main.ts' : 'dist/src/cli/main.js';
await launch({ root, entry, args: process.argv.slice(2), dev: false });
