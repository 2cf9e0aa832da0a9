import type { DeadLetters as List, Status } from "../api";
import { members, parts, unquoted } from "../entries";
import { clock, count, natural, visible } from "../format";
import { usePoll } from "../server";
import { Command } from "../ui/Command";
import { Card, Data } from "../ui/parts";
import { Table } from "../ui/Table";
import { countsRestart, incomplete, NodeLink, Pending, State, type ViewProps } from "./common";

export const DeadLetters = ({ status }: ViewProps) => (
  <>
    <Letters status={status} />
    <Dropped status={status} />
  </>
);

function Letters({ status }: { status: Status }) {
  const polled = usePoll<List>("dead-letters", 10);
  if (!polled.data) return <Pending title="Dead letters" polled={polled} />;
  const { topics, command, hidden } = polled.data;
  const exact = parts(members(polled.json!).letters!).map(members);
  const letters = polled.data.letters.map((l, i) => ({
    ...l,
    key: unquoted(exact[i]!.key),
    value: unquoted(exact[i]!.value),
  }));
  const data = (text: string) => (hidden ? <i class="muted">hidden</i> : <Data text={text} />);
  return (
    <Card
      title="Dead letters"
      note={topics.length > 0 && `the newest in topic ${topics.join(", ")}, read at ${clock(polled.at!)}`}
    >
      {polled.failure && <p class="body error">This list is stale: {polled.failure.text}.</p>}
      {hidden && <p class="body muted">The {hidden}.</p>}
      {letters.some((letter) => letter.state !== "replayed") && (
        <div class="body">
          <p>Fix the cause first. Then this command prints the plan of a replay:</p>
          <Command text={command} />
        </div>
      )}
      <Table
        name="letters"
        rows={letters}
        limit={10}
        empty={
          topics.length
            ? "There are no dead letters."
            : "The application has no dead-letter topic. KOLK_ON_PROCESS_ERROR=dead-letter:TOPIC sets one."
        }
        columns={[
          {
            title: "Letter",
            value: (l) => Date.parse(l.time),
            cell: (l) => (
              <>
                {new Date(l.time).toLocaleString("sv")}
                <p class="muted">{l.id}</p>
                <State state={l.state} />
              </>
            ),
          },
          {
            title: "Error",
            value: (l) => l.error ?? l.reason,
            cell: (l) => (
              <>
                {visible(l.error ?? l.reason)}
                {l.warnings.length > 0 && <p class="muted">If replayed: {visible(l.warnings.join("; "))}</p>}
              </>
            ),
            wrap: true,
          },
          {
            title: "Failed at",
            value: (l) => l.node,
            cell: (l) => (
              <>
                <NodeLink status={status} name={l.node} />
                <p class="muted">{visible(l.source ?? l.sender ?? "")}</p>
              </>
            ),
          },
          { title: "Key", value: (l) => l.key, cell: (l) => data(l.key), wrap: true },
          { title: "Value", cell: (l) => data(l.value), wrap: true },
        ]}
      />
    </Card>
  );
}

function Dropped({ status }: { status: Status }) {
  const rows = Object.entries(status.nodes)
    .flatMap(([node, { dropped }]) => Object.entries(dropped).map(([reason, records]) => ({ node, reason, records })))
    .filter(({ records }) => records > 0)
    .sort((a, b) => natural(a.node + a.reason, b.node + b.reason));
  return (
    <Card title="Dropped records" note={incomplete(status) ?? countsRestart}>
      <Table
        name="drops"
        rows={rows}
        empty="No record was dropped."
        columns={[
          { title: "Node", value: (r) => r.node, cell: (r) => <NodeLink status={status} name={r.node} /> },
          { title: "Reason", value: (r) => r.reason },
          { title: "Records", value: (r) => r.records, format: count },
        ]}
      />
    </Card>
  );
}
