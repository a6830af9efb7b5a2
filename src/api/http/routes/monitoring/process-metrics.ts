/// <reference path="./process-collectors.d.ts" />
import { type Metric, Registry } from '@prometheus-io/client';
import gc from '@prometheus-io/client/lib/metrics/gc.js';
import heapSizeAndUsed from '@prometheus-io/client/lib/metrics/heapSizeAndUsed.js';
import heapSpacesSizeAndUsed from '@prometheus-io/client/lib/metrics/heapSpacesSizeAndUsed.js';
import osMemoryHeap from '@prometheus-io/client/lib/metrics/osMemoryHeap.js';
import processCpuTotal from '@prometheus-io/client/lib/metrics/processCpuTotal.js';
import processHandles from '@prometheus-io/client/lib/metrics/processHandles.js';
import processMaxFileDescriptors from '@prometheus-io/client/lib/metrics/processMaxFileDescriptors.js';
import processOpenFileDescriptors from '@prometheus-io/client/lib/metrics/processOpenFileDescriptors.js';
import processRequests from '@prometheus-io/client/lib/metrics/processRequests.js';
import processResources from '@prometheus-io/client/lib/metrics/processResources.js';
import processStartTime from '@prometheus-io/client/lib/metrics/processStartTime.js';
import version from '@prometheus-io/client/lib/metrics/version.js';

/**
 * The library's default collectors, except for event loop lag and event loop utilization. `collectDefaultMetrics`
 * cannot omit these two, and their timers would wake an idle node 110 times a second. The node measures event loop lag
 * with its own ticks instead.
 */
const COLLECTORS = [
  gc,
  heapSizeAndUsed,
  heapSpacesSizeAndUsed,
  osMemoryHeap,
  processCpuTotal,
  processHandles,
  processMaxFileDescriptors,
  processOpenFileDescriptors,
  processRequests,
  processResources,
  processStartTime,
  version,
];

/** The observer of garbage collections never ends. With a node's own registry, it would keep a stopped node in memory. */
let processRegistry: Registry | undefined;

/** Registers the standard `process_*` and `nodejs_*` metrics. */
export function registerProcessMetrics(registry: Registry): void {
  if (processRegistry === undefined) {
    processRegistry = new Registry();
    for (const register of COLLECTORS) register(processRegistry, {});
  }
  for (const { name } of processRegistry.getMetricsAsArray())
    registry.registerMetric(processRegistry.getSingleMetric(name) as Metric);
}
