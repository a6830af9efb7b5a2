import type { Message } from './formats.ts';

/** Links to a page of the dashboard (ui/route.ts). If its URL is unknown, there is no link. */
export const linkToPage = (dashboardUrl: string | null | undefined, page: string, label: string): Message['link'] =>
  dashboardUrl ? { url: `${dashboardUrl.replace(/\/$/, '')}/#/${page}`, label } : undefined;
