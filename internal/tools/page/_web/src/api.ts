// Generated from internal/tools/overview, which explains the fields: go test ./internal/tools/page -update

export interface Status {
  application: string;
  at: string;
  served_by?: string;
  topology?: string;
  state: string;
  attention: Array<Attention>;
  rate: number;
  lag: number;
  lag_unknown?: boolean;
  lag_seconds: number;
  pause?: Pause;
  instances: Array<Instance>;
  tasks: Array<Task>;
  stores: Array<Store>;
  nodes: Record<string, NodeStats>;
  pending?: Array<Pending>;
  lost?: Record<string, Lost>;
  lost_unknown?: boolean;
  sorting?: Record<string, string>;
}

export interface History {
  times: Array<number>;
  rate: Array<number | null>;
  drop_rate: Array<number | null>;
  loss_rate: Array<number | null>;
  lag: Array<number | null>;
  lag_seconds: Array<number | null>;
  checkpoint_seconds: Array<number | null>;
  commit_seconds: Array<number | null>;
  entries: Record<string, Array<number | null>>;
}

export interface Topology {
  id: string;
  nodes: Array<Node>;
  edges: Array<Edge>;
}

export interface DeadLetters {
  topics: Array<string>;
  letters: Array<Letter>;
  kept: Array<Letter>;
  command?: string;
  kept_command?: string;
  hidden?: string;
}

export interface Records {
  topic: string;
  records: Array<TopicRecord>;
}

export interface Attention {
  severity: string;
  kind: string;
  subject: string;
  problem: string;
  remedy: string;
  command?: string;
  tasks: Array<string>;
  instances: Array<string>;
  store?: string;
  node?: string;
}

export interface Pause {
  since?: string;
  reason?: string;
  holds: boolean;
}

export interface Instance {
  id: string;
  name: string;
  url?: string;
  state: string;
  reason?: string;
  since?: string;
  detail: string;
  version?: string;
  topology?: string;
  tasks: number;
  standbys: number;
  rate: number;
  lag: number;
  lag_unknown?: boolean;
  restore_left_seconds?: number;
  workers?: number;
  cpus?: number;
}

export interface Task {
  id: string;
  sub: number;
  partition: number;
  instance?: string;
  state: string;
  rate: number;
  lag: number;
  lag_unknown?: boolean;
  lag_seconds: number;
  lag_growth?: number;
  stream_time?: string;
  held?: Array<HeldClock>;
  waiting?: string;
  skew?: number;
  inputs: Array<Input>;
  stores: Array<TaskStore>;
  restores: Array<Restore>;
  standbys: Array<Standby>;
  hot_keys: Array<HotKey>;
  large_entries: Array<LargeEntry>;
  dropped: Record<string, number>;
  lost?: Record<string, Lost>;
  lost_unknown?: boolean;
  large_keys?: Array<LargeKey>;
  disk_bytes?: number;
  restore_forecast_seconds?: number;
  restore_speed_measured?: boolean;
  pending?: Array<Pending>;
  copies?: Array<Copy>;
  load?: Load;
  awaited?: string;
  bottleneck?: Bottleneck;
}

export interface Store {
  name: string;
  global?: boolean;
  entries: number;
  bytes: number;
  growth: number;
  bound?: number;
  restores: Array<Restore>;
  lag?: number;
  lag_unknown?: boolean;
}

export interface NodeStats {
  records: number;
  rate: number;
  busy: number;
  dropped: Record<string, number>;
  drop_rate: number;
  dead_letters: number;
  recent_failures: number;
  lag?: number;
  retries?: number;
  partitions?: number;
  measured?: number;
  lag_unknown?: boolean;
  alias?: string;
  lost?: number;
  watermark?: string;
}

export interface Pending {
  node: string;
  kind: string;
  due: string;
  tasks?: number;
}

export interface Lost {
  records: number;
  last: string;
}

export interface Node {
  id: string;
  name: string;
  kind: string;
  sub?: number;
  place?: string;
  internal?: boolean;
  store_kind?: string;
  queryable?: boolean;
  retention_seconds?: number;
  operator?: string;
  alias?: string;
  short?: string;
  plumbing?: boolean;
  pattern?: boolean;
  sorts?: string;
  keyed_by?: Array<string>;
}

export interface Edge {
  from: string;
  to: string;
}

export interface Letter {
  id: string;
  time: string;
  application?: string;
  source?: string;
  sender?: string;
  node: string;
  reason: string;
  error?: string;
  key: unknown;
  value: unknown;
  replay_of?: string;
  state: string;
  warnings: Array<string>;
}

export interface TopicRecord {
  partition: number;
  offset: number;
  time?: string;
  key: unknown;
  value: unknown;
  error?: string;
}

export interface HeldClock {
  node: string;
  time?: string;
  behind_seconds?: number;
  by: string;
}

export interface Input {
  topic: string;
  partition: number;
  lag: number;
  committed?: number;
}

export interface TaskStore {
  name: string;
  entries: number;
  bytes: number;
  bound?: number;
  growth: number;
}

export interface Restore {
  store: string;
  partition: number;
  share: number;
  remaining: number;
  rate: number;
  left_seconds?: number;
  stalled_seconds?: number;
}

export interface Standby {
  instance: string;
  state: string;
  warm_up?: boolean;
  lag: number;
  age_seconds?: number;
}

export interface HotKey {
  topic: string;
  key: string;
  share: number;
}

export interface LargeEntry {
  store: string;
  key: string;
  bytes: number;
}

export interface LargeKey {
  store: string;
  key: string;
  rows: number;
  bytes: number;
}

export interface Copy {
  instance: string;
  from: string;
  state: string;
  bytes: number;
  total: number;
  failure?: string;
}

export interface Load {
  worker: number;
  busy: number;
  worker_busy: number;
  lagging: number;
  runnable: number;
  calling: number;
}

export interface Bottleneck {
  cause: string;
  guess: boolean;
}
