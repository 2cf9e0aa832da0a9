// Package overview describes a whole application: what Kafka and each instance say of it, and what
// needs attention. The web page and the verb status show the same Status.
//
// Each instance samples its workers' reports every 5 s, at the same wall times, so histories add
// up. Only a request makes it read the group and ask its peers. The verb status runs the same code
// from outside. The group decides who owns a task, and the committed offsets stand in for an owner
// that does not answer.
package overview

import "time"

// Status is an application at one moment. Rates are per second.
type Status struct {
	Application string               `json:"application"`
	At          time.Time            `json:"at"`
	ServedBy    string               `json:"served_by,omitzero"` // Instance.ID
	Topology    string               `json:"topology,omitzero"`  // Topology.ID
	State       string               `json:"state"`
	Attention   []Attention          `json:"attention"` // the worst first
	Rate        float64              `json:"rate"`
	Lag         int64                `json:"lag"`
	LagUnknown  bool                 `json:"lag_unknown,omitzero"` // the lag may be higher
	LagSeconds  float64              `json:"lag_seconds"`
	Pause       *Pause               `json:"pause,omitzero"`
	Instances   []Instance           `json:"instances"`
	Tasks       []Task               `json:"tasks"`
	Stores      []Store              `json:"stores"`
	Nodes       map[string]NodeStats `json:"nodes"` // by Node.Name

	Pending []Pending `json:"pending,omitzero"` // of the tasks without lag

	Lost        map[string]Lost   `json:"lost,omitempty"`        // of all tasks, by reason
	LostUnknown bool              `json:"lost_unknown,omitzero"` // Lost may lack some records
	Sorting     map[string]string `json:"sorting,omitempty"`     // the input of each sorting topic
}

// Pause is the pause of an application.
type Pause struct {
	Since  time.Time `json:"since,omitzero"`
	Reason string    `json:"reason,omitzero"`
	Holds  bool      `json:"holds"` // every task has acknowledged it
}

// Attention is a problem with its remedy. Its texts may have keys.
type Attention struct {
	Severity  string   `json:"severity"` // see package notice
	Kind      string   `json:"kind"`
	Subject   string   `json:"subject"`
	Problem   string   `json:"problem"`
	Remedy    string   `json:"remedy"`
	Command   string   `json:"command,omitzero"` // quoted for a shell
	Tasks     []string `json:"tasks"`
	Instances []string `json:"instances"`
	Store     string   `json:"store,omitzero"`
	Node      string   `json:"node,omitzero"`
}

// Instance is a member of the group, or a process that was one a moment ago.
type Instance struct {
	ID                 string    `json:"id"`
	Name               string    `json:"name"`
	URL                string    `json:"url,omitzero"`
	State              string    `json:"state"` // as in Health; or unreachable, unknown, gone
	Reason             string    `json:"reason,omitzero"`
	Since              time.Time `json:"since,omitzero"`
	Detail             string    `json:"detail"` // what it has told: full, health or none
	Version            string    `json:"version,omitzero"`
	Topology           string    `json:"topology,omitzero"`
	Tasks              int       `json:"tasks"`
	Standbys           int       `json:"standbys"`
	Rate               float64   `json:"rate"`
	Lag                int64     `json:"lag"`
	LagUnknown         bool      `json:"lag_unknown,omitzero"`
	RestoreLeftSeconds float64   `json:"restore_left_seconds,omitzero"`

	// Earlier releases do not report these.
	Workers int `json:"workers,omitzero"`
	CPUs    int `json:"cpus,omitzero"` // GOMAXPROCS
}

// Task is a task, as its owner or else Kafka describes it.
type Task struct {
	ID           string           `json:"id"`
	Sub          int              `json:"sub"`
	Partition    int32            `json:"partition"`
	Instance     string           `json:"instance,omitzero"`
	State        string           `json:"state"` // running, restoring, stalled, closed, unowned or unknown
	Rate         float64          `json:"rate"`
	Lag          int64            `json:"lag"`
	LagUnknown   bool             `json:"lag_unknown,omitzero"`
	LagSeconds   float64          `json:"lag_seconds"`
	LagGrowth    float64          `json:"lag_growth,omitzero"` // if lag has grown throughout the last minute
	StreamTime   time.Time        `json:"stream_time,omitzero"`
	Held         []HeldClock      `json:"held,omitzero"`
	Waiting      string           `json:"waiting,omitzero"`
	Skew         float64          `json:"skew,omitzero"` // Rate by the mean rate of the sub-topology
	Inputs       []Input          `json:"inputs"`
	Stores       []TaskStore      `json:"stores"`
	Restores     []Restore        `json:"restores"`
	Standbys     []Standby        `json:"standbys"`
	HotKeys      []HotKey         `json:"hot_keys"`
	LargeEntries []LargeEntry     `json:"large_entries"`
	Dropped      map[string]int64 `json:"dropped"`
	Lost         map[string]Lost  `json:"lost,omitempty"`        // by reason; committed, so also of former owners
	LostUnknown  bool             `json:"lost_unknown,omitzero"` // its offsets may have had no room for Lost

	// These are as in Health. Earlier releases do not report them.
	LargeKeys              []LargeKey `json:"large_keys,omitzero"`
	DiskBytes              int64      `json:"disk_bytes,omitzero"`
	RestoreForecastSeconds float64    `json:"restore_forecast_seconds,omitzero"`
	RestoreSpeedMeasured   bool       `json:"restore_speed_measured,omitzero"`

	Pending []Pending `json:"pending,omitzero"` // if its owner sees no lag; earlier releases lack it
	Copies  []Copy    `json:"copies,omitzero"`  // to its owner, standbys and warm-ups

	Load       *Load       `json:"load,omitzero"`    // if its owner has measured it
	Awaited    string      `json:"awaited,omitzero"` // the partition that has held it back lately
	Bottleneck *Bottleneck `json:"bottleneck,omitzero"`
}

// Lost is a total of dropped records.
type Lost struct {
	Records int64     `json:"records"`
	Last    time.Time `json:"last"` // when the last one was dropped
}

// HeldClock is as in Health.
type HeldClock struct {
	Node          string    `json:"node"`
	Time          time.Time `json:"time,omitzero"`
	BehindSeconds float64   `json:"behind_seconds,omitzero"`
	By            string    `json:"by"`
}

// Input is a partition that a task reads.
type Input struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Lag       int64  `json:"lag"`
	Committed *int64 `json:"committed,omitzero"`
}

// TaskStore is a task's partition of a store.
type TaskStore struct {
	Name    string  `json:"name"`
	Entries int64   `json:"entries"`
	Bytes   int64   `json:"bytes"`
	Bound   int64   `json:"bound,omitzero"` // of the whole store
	Growth  float64 `json:"growth"`
}

// Restore is a restore that is not done.
type Restore struct {
	Store          string  `json:"store"`
	Partition      int32   `json:"partition"`
	Share          float64 `json:"share"`
	Remaining      int64   `json:"remaining"`
	Rate           float64 `json:"rate"`
	LeftSeconds    float64 `json:"left_seconds,omitzero"`
	StalledSeconds float64 `json:"stalled_seconds,omitzero"`
}

// Standby is a standby or a warm-up.
type Standby struct {
	Instance   string  `json:"instance"`
	State      string  `json:"state"`
	WarmUp     bool    `json:"warm_up,omitzero"`
	Lag        int64   `json:"lag"`
	AgeSeconds float64 `json:"age_seconds,omitzero"`
}

// HotKey is as in Health. In a Status, all keys are spelled as a query takes them.
type HotKey struct {
	Topic string  `json:"topic"`
	Key   string  `json:"key"`
	Share float64 `json:"share"`
}

// LargeEntry is as in Health.
type LargeEntry struct {
	Store string `json:"store"`
	Key   string `json:"key"`
	Bytes int64  `json:"bytes"`
}

// LargeKey is as in Health.
type LargeKey struct {
	Store string `json:"store"`
	Key   string `json:"key"`
	Rows  int64  `json:"rows"`
	Bytes int64  `json:"bytes"`
}

// Store is the sum of a store's partitions, or the largest replica of a global table.
type Store struct {
	Name     string    `json:"name"`
	Global   bool      `json:"global,omitzero"`
	Entries  int64     `json:"entries"`
	Bytes    int64     `json:"bytes"`
	Growth   float64   `json:"growth"`         // entries per second
	Bound    int64     `json:"bound,omitzero"` // declared number of entries
	Restores []Restore `json:"restores"`       // of a global table
	// Lag is that of a global table, in the instance that is furthest behind. With LagUnknown it is a
	// lower bound.
	Lag        int64 `json:"lag,omitzero"`
	LagUnknown bool  `json:"lag_unknown,omitzero"`
}

// NodeStats is the work of a node. Counts begin when a task opens.
type NodeStats struct {
	Records        int64            `json:"records"`
	Rate           float64          `json:"rate"`
	Busy           float64          `json:"busy"` // seconds of work per second
	Dropped        map[string]int64 `json:"dropped"`
	DropRate       float64          `json:"drop_rate"`
	DeadLetters    int64            `json:"dead_letters"`
	RecentFailures int64            `json:"recent_failures"`  // in the last ten minutes
	Lag            int64            `json:"lag,omitzero"`     // of a SQL sink
	Retries        int64            `json:"retries,omitzero"` // of a SQL sink

	// A SQL sink's lag may be higher unless each partition has an owner that has measured it.
	Partitions int  `json:"partitions,omitzero"`
	Measured   int  `json:"measured,omitzero"`
	LagUnknown bool `json:"lag_unknown,omitzero"`

	Alias     string    `json:"alias,omitzero"`     // as in Node
	Lost      int64     `json:"lost,omitzero"`      // the part of Dropped that results lack
	Watermark time.Time `json:"watermark,omitzero"` // the node's clock in its slowest task
}

// History has the last ten minutes, in columns of equal length. Nil is no value.
type History struct {
	Times             []int64               `json:"times"` // Unix seconds
	Rate              []*float64            `json:"rate"`
	DropRate          []*float64            `json:"drop_rate"`
	LossRate          []*float64            `json:"loss_rate"` // the drops that results lack: no duplicates
	Lag               []*float64            `json:"lag"`
	LagSeconds        []*float64            `json:"lag_seconds"`
	CheckpointSeconds []*float64            `json:"checkpoint_seconds"`
	CommitSeconds     []*float64            `json:"commit_seconds"`
	Entries           map[string][]*float64 `json:"entries"` // by store
}

// Topology is the graph of one build.
type Topology struct {
	ID    string `json:"id"`
	Nodes []Node `json:"nodes"`
	Edges []Edge `json:"edges"`
}

// Node is a topic, a source, an operator, a sink, a store, or the database of a SQL sink.
type Node struct {
	ID               string  `json:"id"`
	Name             string  `json:"name"`
	Kind             string  `json:"kind"`
	Sub              *int    `json:"sub,omitzero"`
	Place            string  `json:"place,omitzero"`
	Internal         bool    `json:"internal,omitzero"`
	StoreKind        string  `json:"store_kind,omitzero"`
	Queryable        bool    `json:"queryable,omitzero"`
	RetentionSeconds float64 `json:"retention_seconds,omitzero"`

	Operator string `json:"operator,omitzero"` // its kind, such as "left join"
	Alias    string `json:"alias,omitzero"`    // the name in notices and logs, if that is not Name
	Short    string `json:"short,omitzero"`    // the declared name of a repartition topic
	Plumbing bool   `json:"plumbing,omitzero"` // it only connects two other nodes
	Pattern  bool   `json:"pattern,omitzero"`  // Name is an expression that matches topics

	Sorts string `json:"sorts,omitzero"` // the input of a sorting topic
	// KeyedBy has the inputs of a store's tasks that have its type of key, as HotKey names them.
	KeyedBy []string `json:"keyed_by,omitzero"`
}

// Edge connects two nodes, by Node.ID.
type Edge struct {
	From string `json:"from"`
	To   string `json:"to"`
}
