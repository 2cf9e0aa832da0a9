import { DeadLetters } from "./DeadLetters";
import { HotKeys } from "./HotKeys";
import { Overview } from "./Overview";
import { Plots } from "./Plots";
import { Query } from "./Query";
import { Records } from "./Records";
import { Stores } from "./Stores";
import { Tasks } from "./Tasks";
import { Topology } from "./Topology";

export const views = [
  { path: "", title: "Overview", View: Overview },
  { path: "topology", title: "Topology", View: Topology },
  { path: "tasks", title: "Tasks", View: Tasks },
  { path: "stores", title: "Stores", View: Stores },
  { path: "hot-keys", title: "Hot keys", View: HotKeys },
  { path: "plots", title: "Plots", View: Plots },
  { path: "dead-letters", title: "Dead letters", View: DeadLetters },
  { path: "query", title: "Query", View: Query },
  { path: "records", title: "Records", View: Records },
];
