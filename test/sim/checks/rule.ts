/** The invariants that every simulation run must satisfy. Those from paper Figure 3 use the paper's names. */
export type SimulationRule =
  | 'Election Safety'
  | 'Elected By A Quorum'
  | 'Leader Append-Only'
  | 'Log Matching'
  | 'Leader Completeness'
  | 'State Machine Safety'
  | 'Nothing Goes Back'
  | 'One Vote A Term'
  | 'Promises Are Durable'
  | 'Whole Log Before A Vote'
  | 'Committed By A Durable Majority'
  | 'One Membership Change'
  | 'Acknowledged Is Committed'
  | 'Linearizable Reads'
  | 'Linearizable Histories'
  | 'A Healthy Node Stands'
  | 'No Due Time Lost'
  | 'One Live Claim'
  | 'Claimed Before Sent'
  | 'Sent Once An Attempt'
  | 'Sent Is Recorded'
  | 'At Most Once'
  | 'Silence Once Acknowledged'
  | 'One Living Task Per Key'
  | 'Told What Was Put'
  | 'Tokens Work Until They Are Revoked'
  | 'Created Once'
  | 'Carried Out Once'
  | 'Not Before Its Time'
  | 'Never More Than The Rate'
  | 'Exact Concurrency'
  | 'One Local Queue'
  | 'Claim Lease'
  | 'Recorded As Answered'
  | 'Reports Count'
  | 'Missed Only In Downtime'
  | 'Downtime Is A Misfire'
  | 'Workers Were Present'
  | 'Grace After A Stall'
  | 'Renewed Lease Holds'
  | 'Attempt Count'
  | 'Slot Limit'
  | 'Bound To Its Poll'
  | 'Unstarted Job Is Released'
  | 'True Waits'
  | 'Cancellation Stops The Job'
  | 'Latest Payload Runs'
  | 'One Run An Instant'
  | 'One Effect A Request'
  | 'Replaced Run Ends'
  | 'One Handler A Key'
  | 'Declared Types Only'
  | 'Progress Extends No Lease'
  | 'Paused Type Waits'
  | 'New Job Overtakes None'
  | 'Failing Jobs Yield'
  | 'Most Urgent First'
  | 'Fewest Running First'
  | 'Ties Take Turns'
  | 'Earliest Due First'
  | 'Limit Counts Handlers'
  | 'Group Concurrency'
  | 'Retry Waits For Handler'
  | 'Duplicates Are Dropped'
  | 'Audit As Told'
  | 'Nothing Left At Rest'
  | 'Ready Means Useful'
  | 'Liveness'
  | 'Calm';

export class SafetyBroken extends Error {
  readonly rule: SimulationRule;
  constructor(rule: SimulationRule, message: string) {
    super(`${rule}: ${message}`);
    this.name = 'SafetyBroken';
    this.rule = rule;
  }
}

export function assertRule(condition: boolean, rule: SimulationRule, message: () => string): asserts condition {
  if (!condition) throw new SafetyBroken(rule, message());
}
