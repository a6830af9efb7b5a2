import type { Override, ResponseOf } from '../../api/responses.ts';

type ReportedMember = ResponseOf<'listNodeActors'>['items'][number];

/** The page sets `disconnected` while its own request fails. */
export type MemberActors = Override<ReportedMember, { status: ReportedMember['status'] | 'disconnected' }>;

export type MemberActorsResponse = Override<ResponseOf<'listNodeActors'>, { items: readonly MemberActors[] }>;
