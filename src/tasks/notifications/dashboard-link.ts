import type { Message } from './formats.ts';

/** Links to a page of the dashboard (ui/route.ts). Without an advertised URL, there is no link. */
export const linkToPage = (httpUrl: string | null | undefined, page: string, label: string): Message['link'] =>
  httpUrl ? { url: `${httpUrl.replace(/\/$/, '')}/#/${page}`, label } : undefined;
