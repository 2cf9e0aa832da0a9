import type { History } from "../api";
import { compact, duration, rate } from "../format";
import { Plot } from "../ui/Plot";
import { Pending, type ViewProps } from "./common";

export const RatePlot = ({ history: h }: { history: History }) => (
  <Plot
    title="Throughput"
    note="records per second"
    times={h.times}
    format={rate}
    lines={[{ name: "processed", values: h.rate }]}
  />
);

export const LagPlot = ({ history: h }: { history: History }) => (
  <Plot
    title="Lag"
    note="records that wait; the most seen in each 5 s"
    times={h.times}
    format={compact}
    lines={[{ name: "waiting", values: h.lag }]}
  />
);

export function Plots({ history }: ViewProps) {
  const h = history.data;
  if (!h) return <Pending title="Plots" polled={history} />;
  const seconds = { times: h.times, format: duration };
  const slowest = (values: (number | null)[]) => [{ name: "slowest instance", values, sparse: true }];
  return (
    <>
      {history.failure && <p class="error">These plots are stale: {history.failure.text}.</p>}
      <div class="pair">
        <Plot
          title="Event-time lag"
          note="age of the last record of a task with lag"
          {...seconds}
          lines={[{ name: "slowest task", values: h.lag_seconds }]}
        />
        <LagPlot history={h} />
        <Plot
          title="Checkpoint time"
          note="mean, to write state to the disk"
          {...seconds}
          lines={slowest(h.checkpoint_seconds)}
        />
        <Plot title="Commit time" note="mean, to commit to Kafka" {...seconds} lines={slowest(h.commit_seconds)} />
        <RatePlot history={h} />
        <Plot
          title="Dropped records"
          note="per second"
          times={h.times}
          format={rate}
          lines={[
            { name: "missing in results", values: h.loss_rate },
            { name: "all, with duplicates", values: h.drop_rate },
          ]}
        />
      </div>
    </>
  );
}
