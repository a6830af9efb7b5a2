import { idleCpuScenario } from './at-rest.ts';
import { clockStepsScenario } from './clock-steps.ts';
import { crontabScenario } from './crontab.ts';
import { corruptByteScenario } from './damaged-places.ts';
import { corruptTaskScenario } from './damaged-task.ts';
import { deployScenario } from './deploy.ts';
import { snapshotCatchUpScenario } from './far-behind.ts';
import { followerKillScenario } from './follower-kill.ts';
import { jobQueueScenario } from './job-queue.ts';
import { lateChangeScenario } from './late-change.ts';
import { leaderKillScenario } from './leader-kill.ts';
import { limitsScenario } from './limits.ts';
import { lostQuorumScenario } from './lost-majority.ts';
import { lostPollScenario } from './lost-poll.ts';
import { lostWalScenario } from './lost-wal.ts';
import { jobBacklogScenario, plannedScenario } from './planned.ts';
import type { Scenario } from './scenario.ts';
import { senderNodesScenario } from './sender-nodes.ts';
import { stallScenario } from './stall.ts';
import { wrongClockScenario } from './wrong-clock.ts';

export const SCENARIOS: readonly Scenario[] = [
  leaderKillScenario,
  followerKillScenario,
  senderNodesScenario,
  stallScenario,
  lostPollScenario,
  plannedScenario,
  jobBacklogScenario,
  deployScenario,
  jobQueueScenario,
  crontabScenario,
  limitsScenario,
  lateChangeScenario,
  lostQuorumScenario,
  idleCpuScenario,
  snapshotCatchUpScenario,
  lostWalScenario,
  corruptTaskScenario,
  corruptByteScenario,
  wrongClockScenario,
  clockStepsScenario,
];
