import { useState } from "preact/hooks";
import type { Records as List } from "../api";
import { members, parts, unquoted } from "../entries";
import { clock, count, eventTime, natural, visible } from "../format";
import { route, setParam } from "../route";
import { usePoll } from "../server";
import { Card, Data, Empty } from "../ui/parts";
import { Table } from "../ui/Table";
import { Pending, type ViewProps } from "./common";

export function Records({ status, topology }: ViewProps) {
  const [reads, setReads] = useState(0);
  if (!topology.data) return <Pending title="Records" polled={topology} />;
  const declared = topology.data.nodes.filter((node) => node.kind === "topic" && !node.pattern).map(({ name }) => name);
  // Only the tasks know which topics a pattern has matched. Its anchor has no records.
  const read = status.tasks.flatMap((task) => task.inputs.map(({ topic }) => topic));
  const topics = [...new Set([...declared, ...read.filter((name) => !name.endsWith("-anchor"))])].sort(natural);
  const { topic = "" } = route().params;
  return (
    <>
      <Card title="Records" note="the last committed ones of each partition, as the application's serdes read them">
        {topics.length ? (
          <div class="body fields">
            <label>
              <span>Topic</span>
              <select value={topic} onInput={(e) => setParam("topic", e.currentTarget.value)}>
                <option value="">Choose…</option>
                {topics.map((name) => (
                  <option>{name}</option>
                ))}
              </select>
            </label>
            {topic && <button onClick={() => setReads(reads + 1)}>Read again</button>}
          </div>
        ) : (
          <Empty>The application has no topic.</Empty>
        )}
      </Card>
      {topic && <Latest key={`${topic} ${reads}`} topic={topic} />}
    </>
  );
}

function Latest({ topic }: { topic: string }) {
  const polled = usePoll<List>(`records?${new URLSearchParams({ topic })}`, 10, () => true);
  if (!polled.data) return <Pending title="Latest records" polled={polled} />;
  const exact = parts(members(polled.json!).records!).map(members);
  const rows = polled.data.records.map((r, i) => ({ ...r, key: exact[i]!.key!, value: exact[i]!.value! }));
  const data = (json: string, text: string) => (json === "null" ? <i class="muted">null</i> : <Data text={text} />);
  return (
    <Card title="Latest records" note={`of ${topic}, read at ${clock(polled.at!)}`}>
      <Table
        name="records"
        id={(r) => [r.partition, r.offset]}
        rows={rows}
        empty="No partition has a committed record near its end. Repartition topics are emptied as they are read."
        columns={[
          { title: "Timestamp", value: (r) => r.time && eventTime(r.time) },
          { title: "Partition", value: (r) => r.partition, format: count },
          { title: "Offset", value: (r) => r.offset, format: count },
          { title: "Key", value: (r) => r.key, cell: (r) => data(r.key, unquoted(r.key)), wrap: true },
          {
            title: "Value",
            cell: (r) => (
              <>
                {data(r.value, r.value)}
                {r.error && <p class="error">{visible(r.error)}</p>}
              </>
            ),
            wrap: true,
          },
        ]}
      />
    </Card>
  );
}
