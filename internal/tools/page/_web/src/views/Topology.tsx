import { useEffect, useState } from "preact/hooks";
import { Details, NodeList, troubleOf } from "../graph/Details";
import { layOut } from "../graph/layout";
import { Picture } from "../graph/Picture";
import { percent } from "../format";
import { route, setParam } from "../route";
import { Card, Search } from "../ui/parts";
import { incomplete, Missing, Pending, type ViewProps } from "./common";

export function Topology({ status, topology: polled }: ViewProps) {
  const [zoom, setZoom] = useState(1);
  const topology = polled.data;
  const chosen = topology?.nodes.find(({ id }) => id === route().params.node);
  useEffect(() => {
    const node = document.querySelector(".node[aria-current]:focus") ?? document.querySelector(".node[aria-current]");
    node?.scrollIntoView({ block: "nearest", inline: "nearest" });
  }, [chosen?.id]);
  if (!topology) return <Pending title="Topology" polled={polled} />;

  const { find, all, node: named } = route().params;
  const kept = topology.nodes.filter((node) => all || node === chosen || troubleOf(status, node));
  const list = <NodeList status={status} topology={topology} />;
  const tools = (
    <>
      <Search label="Find node, topic or store" />
      <button onClick={() => setParam("all", all ? "" : "1")}>{all ? "Fold" : "Show all nodes"}</button>
      <select aria-label="Zoom" value={zoom} onInput={(e) => setZoom(Number(e.currentTarget.value))}>
        {[1, 0.75, 0.5, 0.25].map((factor) => (
          <option value={factor}>{percent(factor)}</option>
        ))}
      </select>
    </>
  );
  return (
    <>
      {named && !chosen && <Missing what="node" name={named.replace(/^node:/, "")} />}
      <div class="topology">
        <Card title="Topology" note={incomplete(status) ?? "records per second, on all instances"} tools={tools}>
          <div class="pictures">
            {layOut(topology, kept).map((layout, i) => (
              <Picture status={status} topology={topology} layout={layout} index={i} zoom={zoom} />
            ))}
          </div>
        </Card>
        {chosen || find ? (
          <div class="side">
            {chosen && <Details status={status} topology={topology} node={chosen} />}
            {list}
          </div>
        ) : (
          list
        )}
      </div>
    </>
  );
}
