// Installs the packages of package-lock.json into node_modules. A lock directory ensures that concurrent processes
// install only once.
import { existsSync, mkdirSync, readFileSync, renameSync, rmdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { runChild, runNode, runPreparation } from './child.mjs';
import { readJson, unlinkUnusableNode } from './runtime.mjs';

const LOCK_POLL_MS = 100;
/**
 * The timeout for acquiring the install lock. A first install takes 10 to 30 s, so one that takes this long has failed.
 */
const LOCK_WAIT_MS = 10 * 60_000;
/**
 * A lock without a pid is considered stale after this time. Its owner normally writes the pid microseconds after
 * creating it.
 */
const LOCK_WITHOUT_OWNER_MS = 10_000;

/**
 * Whether node_modules matches the lockfile, according to npm's hidden lockfile in node_modules. Missing optional
 * packages are ignored, because most of them are for other platforms.
 */
export function isInstalled(root, { dev }) {
  const record = join(root, 'node_modules', '.package-lock.json');
  if (!existsSync(record)) return false;
  const installed = readJson(record).packages;
  return Object.entries(readJson(join(root, 'package-lock.json')).packages).every(([path, wanted]) => {
    // Skip the project itself, and ops/tools/node, whose packages have their own entries.
    if (!path.startsWith('node_modules/') || wanted.link === true) return true;
    const found = installed[path];
    if (found === undefined) {
      const mayBeAbsent = wanted.optional || wanted.devOptional || (wanted.dev && !dev);
      return mayBeAbsent === true;
    }
    return found.version === wanted.version && found.integrity === wanted.integrity;
  });
}

/** Installs the packages while holding the lock. Resolves to 0 on success, otherwise to npm's exit code. */
export async function install(root, isDone, print) {
  const lock = join(root, '.installing');
  const deadlineMs = Date.now() + LOCK_WAIT_MS;
  for (let hasWarned = false; !tryAcquireLock(lock); hasWarned = true) {
    if (Date.now() > deadlineMs) {
      print(
        `another process has been installing packages for ${LOCK_WAIT_MS / 60_000} minutes; if no install is running, delete ${lock}`,
      );
      return 1;
    }
    if (!hasWarned) print('another process is installing packages; waiting for it');
    await delay(LOCK_POLL_MS);
  }
  return runPreparation(async () => {
    try {
      if (isDone()) return 0;
      print('installing the packages of package-lock.json (npm ci) …');
      const code = await npmCi(root);
      if (code === 0) unlinkUnusableNode(root);
      else if (code < 128) print('npm ci failed: see above');
      return code;
    } finally {
      removeLock(lock);
    }
  });
}

function npmCi(root) {
  // Every option is explicit, so that the user's npm configuration (omit, engine-strict, scripts) cannot break the
  // install.
  const args = ['ci', '--include=dev', '--include=optional', '--engine-strict=false', '--ignore-scripts'];
  args.push('--no-audit', '--no-fund', '--loglevel=error');
  // npm must not write to this process's stdout, which another program may be parsing.
  const stdio = ['ignore', 2, 2];
  const npmCli = process.env.npm_execpath;
  if (npmCli !== undefined && basename(npmCli) === 'npm-cli.js') {
    return runNode(process.execPath, [npmCli, ...args], { cwd: root, stdio: [...stdio, 'ipc'] });
  }
  const windows = process.platform === 'win32';
  return runChild(windows ? 'npm.cmd' : 'npm', args, { cwd: root, stdio, shell: windows });
}

function tryAcquireLock(lock) {
  try {
    mkdirSync(lock);
    writeFileSync(join(lock, 'pid'), String(process.pid));
    return true;
  } catch (error) {
    if (error.code !== 'EEXIST') throw error;
    breakStaleLock(lock);
    return false;
  }
}

/** Removes the lock, which is a directory with one file. A user may already have deleted it manually. */
function removeLock(lock) {
  rmSync(join(lock, 'pid'), { force: true });
  if (existsSync(lock)) rmdirSync(lock);
}

function breakStaleLock(lock) {
  const ownerPid = readOwner(lock);
  if (ownerPid === undefined || isAlive(ownerPid)) return;
  const renamedLock = `${lock}-${process.pid}`;
  try {
    renameSync(lock, renamedLock);
  } catch {
    return; // Another process broke the lock first.
  }
  if (readOwner(renamedLock) === ownerPid) removeLock(renamedLock);
  else renameSync(renamedLock, lock); // Another process broke and reacquired the lock in the meantime, so restore it.
}

/**
 * Returns the pid of the lock's owner: 0 if the owner died before writing its pid, and undefined if the lock has just
 * been created or removed.
 */
function readOwner(lock) {
  try {
    const pid = Number(readFileSync(join(lock, 'pid'), 'utf8'));
    if (pid > 0) return pid;
  } catch (error) {
    if (error.code !== 'ENOENT') throw error;
  }
  const createdAtMs = statSync(lock, { throwIfNoEntry: false })?.mtimeMs;
  return createdAtMs !== undefined && Date.now() - createdAtMs > LOCK_WITHOUT_OWNER_MS ? 0 : undefined;
}

function isAlive(pid) {
  if (pid === 0) return false;
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return error.code === 'EPERM';
  }
}
