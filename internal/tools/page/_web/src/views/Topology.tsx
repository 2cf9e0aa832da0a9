import { useEffect, useState } from "preact/hooks";
import { Details, NodeList } from "../graph/Details";
import { layOut } from "../graph/layout";
import { Picture } from "../graph/Picture";
import { percent } from "../format";
import { route } from "../route";
import { Card, Search } from "../ui/parts";
import { incomplete, Pending, type ViewProps } from "./common";

export function Topology({ status, topology: polled }: ViewProps) {
  const [zoom, setZoom] = useState(1);
  const topology = polled.data;
  const chosen = topology?.nodes.find(({ id }) => id === route().params.node);
  useEffect(() => {
    const node = document.querySelector(".node[aria-current]:focus") ?? document.querySelector(".node[aria-current]");
    node?.scrollIntoView({ block: "nearest", inline: "nearest" });
  }, [chosen?.id]);
  if (!topology) return <Pending title="Topology" polled={polled} />;

  const tools = (
    <select aria-label="Zoom" value={zoom} onInput={(e) => setZoom(Number(e.currentTarget.value))}>
      {[1, 0.75, 0.5, 0.25].map((factor) => (
        <option value={factor}>{percent(factor)}</option>
      ))}
    </select>
  );
  return (
    <div class="topology">
      <div class="side">
        <Search label="Find node, topic or store" />
        {chosen && <Details status={status} topology={topology} node={chosen} />}
        <NodeList status={status} topology={topology} />
      </div>
      <Card
        title="Topology"
        note={incomplete(status) ?? "records that each node takes in, on all instances"}
        tools={tools}
      >
        <div class="pictures">
          {layOut(topology).map((layout) => (
            <Picture status={status} layout={layout} zoom={zoom} />
          ))}
        </div>
      </Card>
    </div>
  );
}
