import { idleCpuScenario } from './at-rest.ts';
import { corruptByteScenario } from './damaged-places.ts';
import { corruptTaskScenario } from './damaged-task.ts';
import { snapshotCatchUpScenario } from './far-behind.ts';
import { leaderKillScenario, lookAheadScenario } from './leader-kill.ts';
import { lostQuorumScenario } from './lost-majority.ts';
import { lostWalScenario } from './lost-wal.ts';
import type { Scenario } from './scenario.ts';
import { senderKillScenario } from './sender-kill.ts';
import { wrongClockScenario } from './wrong-clock.ts';

export const SCENARIOS: readonly Scenario[] = [
  leaderKillScenario,
  lookAheadScenario,
  senderKillScenario,
  lostQuorumScenario,
  idleCpuScenario,
  snapshotCatchUpScenario,
  lostWalScenario,
  corruptTaskScenario,
  corruptByteScenario,
  wrongClockScenario,
];
