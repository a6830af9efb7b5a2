/** One cell for each kind of host. The check `host-matrix` has the others. */
import { testBatches, testRecurring, testStreams, testWorkDoneOnce } from './matrix-tests.ts';

testWorkDoneOnce({ api: 'createTask', tasks: 450, workS: 20, workers: 5, routes: 1 });
testWorkDoneOnce({ api: 'v1', tasks: 150, workS: 45, workers: 5, change: 'transfer' });
testWorkDoneOnce({ api: 'createTask', tasks: 40, workS: 45, workers: 1 });
testWorkDoneOnce({ api: 'v1', tasks: 450, workS: 480, routes: 450 });
testWorkDoneOnce({ api: 'v1', tasks: 200, workS: 2, neighbors: [60, 64] }, 10);
testRecurring(({ everyMinutes, workS, tasks }) => everyMinutes === 5 && workS === 45 && tasks === 100);
testRecurring(
  ({ everyMinutes, jitter, besideMinutes }) => (everyMinutes === 10 && jitter === 80) || besideMinutes === 2,
);
testBatches(({ workers, fields, once = true }) => workers === 2 && fields === undefined && once);
testStreams(({ hangAlways }) => hangAlways === 100);
