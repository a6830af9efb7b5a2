import { userInfo } from 'node:os';

export function findOwnUser(): { readonly username?: string; readonly homedir: string } {
  try {
    return userInfo();
  } catch {
    // A container can run with a user id that has no account.
    return { homedir: '/' };
  }
}
