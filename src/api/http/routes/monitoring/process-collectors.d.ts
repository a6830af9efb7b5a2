/** The package has no types for its individual collectors. */
declare module '@prometheus-io/client/lib/metrics/*' {
  import type { Registry } from '@prometheus-io/client';

  export default function registerCollector(registry: Registry, config: object): void;
}
