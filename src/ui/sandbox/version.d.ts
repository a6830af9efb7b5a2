/** The xcron version, injected when the dashboard is built. */
declare module 'virtual:version' {
  export const version: string;
}
