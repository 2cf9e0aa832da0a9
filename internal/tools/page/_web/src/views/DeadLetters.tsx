import type { DeadLetters as List, Letter, Status } from "../api";
import { members, parts, unquoted } from "../entries";
import { clock, count, natural, visible } from "../format";
import { usePoll, type Polled } from "../server";
import { Command } from "../ui/Command";
import { Badge, Card, Data } from "../ui/parts";
import { Table } from "../ui/Table";
import { countsRestart, incomplete, NodeLink, Pending, State, TaskLink, type ViewProps } from "./common";

export function DeadLetters({ status }: ViewProps) {
  const polled = usePoll<List>("dead-letters", 10);
  return (
    <>
      <div class="pair">
        <Totals status={status} />
        <ByNode status={status} />
      </div>
      {polled.data ? <Lists status={status} polled={polled} /> : <Pending title="Dead letters" polled={polled} />}
    </>
  );
}

type Props = { status: Status; polled: Polled<List> };

function Lists({ status, polled }: Props) {
  const { topics, command, kept_command } = polled.data!;
  const read = `read at ${clock(polled.at!)}`;
  return (
    <>
      <Card title="Dead letters" note={topics.length > 0 && `the newest in topic ${topics.join(", ")}, ${read}`}>
        <Letters
          status={status}
          polled={polled}
          list="letters"
          command={command}
          empty={
            topics.length
              ? "There are no recent dead letters."
              : "The application has no dead-letter topic. KOLK_ON_PROCESS_ERROR=dead-letter:TOPIC sets one."
          }
        />
      </Card>
      <Card title="Kept records" note={`the newest that were dropped without an error, ${read}`}>
        <Letters
          status={status}
          polled={polled}
          list="kept"
          command={kept_command}
          empty="None is kept. That depends on the reason of a drop, and ends after a week at most by default."
        />
      </Card>
    </>
  );
}

function Letters({
  status,
  polled,
  list,
  command,
  empty,
}: Props & { list: "letters" | "kept"; command?: string; empty: string }) {
  const { hidden, [list]: all = [] } = polled.data!;
  const exact = parts(members(polled.json!)[list] ?? "[]").map(members);
  const letters = all.map((l: Letter, i) => ({ ...l, key: unquoted(exact[i]!.key), value: unquoted(exact[i]!.value) }));
  const isNull = (l: Letter, part: "key" | "value") => all.find(({ id }) => id === l.id)![part] === null;
  const data = (l: (typeof letters)[number], part: "key" | "value") =>
    hidden || isNull(l, part) ? <i class="muted">{hidden ? "hidden" : "null"}</i> : <Data text={l[part]} />;
  const isKept = list === "kept";
  return (
    <>
      {polled.failure && <p class="body error">This list is stale: {polled.failure.text}.</p>}
      {hidden && letters.length > 0 && <p class="body muted">The {hidden}.</p>}
      {command && (
        <div class="body">
          <p>Fix the cause first. Then this command prints the plan of a replay:</p>
          <Command text={command} />
        </div>
      )}
      <Table
        name={isKept ? "kept records" : "letters"}
        id={(l) => l.id}
        rows={letters}
        limit={10}
        empty={empty}
        columns={[
          {
            title: "Event time",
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
            title: isKept ? "Reason" : "Error",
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
            title: isKept ? "Dropped at" : "Failed at",
            value: (l) => l.node,
            cell: (l) => (
              <>
                <NodeLink status={status} name={l.node} />
                <p class="muted">{visible(l.source ?? l.sender ?? "")}</p>
              </>
            ),
          },
          { title: "Key", value: (l) => l.key, cell: (l) => data(l, "key"), wrap: true },
          { title: "Value", cell: (l) => data(l, "value"), wrap: true },
        ]}
      />
    </>
  );
}

function Totals({ status }: { status: Status }) {
  const rows = Object.entries(status.lost ?? {}).map(([reason, total]) => ({
    ...total,
    reason,
    tasks: status.tasks.filter((task) => task.lost?.[reason]),
  }));
  const note = status.lost_unknown ? (
    <Badge tone="warning">not all totals are known</Badge>
  ) : (
    "also before restarts, since the last reset or restored savepoint"
  );
  return (
    <Card title="Failed or dropped" note={note}>
      <Table
        name="totals"
        id={(r) => r.reason}
        rows={rows}
        empty={
          status.lost_unknown
            ? "Kafka has not told them, or does not have them. See the drops by node."
            : "No task has lost a record."
        }
        columns={[
          { title: "Reason", value: (r) => r.reason },
          { title: "Records", value: (r) => r.records, format: count },
          { title: "The last", value: (r) => Date.parse(r.last), cell: (r) => new Date(r.last).toLocaleString("sv") },
          {
            title: "Tasks",
            cell: ({ tasks }) => (
              <>
                {tasks.slice(0, 6).map(({ id }) => (
                  <span key={id}>
                    <TaskLink id={id} />{" "}
                  </span>
                ))}
                {tasks.length > 6 && `and ${tasks.length - 6} more`}
              </>
            ),
            wrap: true,
          },
        ]}
      />
    </Card>
  );
}

function ByNode({ status }: { status: Status }) {
  const rows = Object.entries(status.nodes)
    .flatMap(([node, { dropped }]) => Object.entries(dropped).map(([reason, records]) => ({ node, reason, records })))
    .filter(({ records }) => records > 0)
    .sort((a, b) => natural(a.node + a.reason, b.node + b.reason));
  return (
    <Card title="Drops by node" note={incomplete(status) ?? `With harmless ones, such as duplicates. ${countsRestart}`}>
      <Table
        name="drops"
        rows={rows}
        id={(r) => [r.node, r.reason]}
        empty="None since the tasks opened."
        columns={[
          { title: "Node", value: (r) => r.node, cell: (r) => <NodeLink status={status} name={r.node} /> },
          { title: "Reason", value: (r) => r.reason },
          { title: "Records", value: (r) => r.records, format: count },
        ]}
      />
    </Card>
  );
}
