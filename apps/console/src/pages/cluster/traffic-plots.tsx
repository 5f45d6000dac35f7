import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { Choice } from '../../widgets/choice.tsx';
import { Plot } from './plot.tsx';

const PERCENTILES = [
  ['p50Ms', 'p50'],
  ['p99Ms', 'p99'],
] as const;

export function TrafficPlots(): VNode {
  const [percentile, setPercentile] = useState<'p50Ms' | 'p99Ms'>('p99Ms');
  return (
    <div class="plots">
      <section class="card">
        <div class="section-header">
          <h2>Requests per second</h2>
        </div>
        <Plot measure="requestsPerSecond" unit="/s" />
      </section>
      <section class="card">
        <div class="section-header">
          <h2>Latency in ms</h2>
          <Choice
            label="Percentile"
            options={PERCENTILES}
            value={percentile}
            onChange={setPercentile}
          />
        </div>
        <Plot measure={percentile} unit=" ms" />
      </section>
    </div>
  );
}
