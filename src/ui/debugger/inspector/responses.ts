/** The response of `/v1/debug/actors`. */
export interface MemberActorsResponse {
  readonly items: readonly MemberActors[];
}

export interface MemberActors {
  readonly node_id: string;
  /** The page sets `disconnected` while its own request fails. */
  readonly status: 'ok' | 'unreachable' | 'unsupported' | 'disconnected';
  readonly actors: readonly {
    readonly machine: string;
    readonly state: string;
    readonly active: boolean;
    readonly context: Readonly<Record<string, string | number | boolean | null>>;
    readonly transitions: readonly {
      readonly at: string;
      readonly event: string;
      readonly from: string | null;
      readonly to: string;
    }[];
  }[];
}
