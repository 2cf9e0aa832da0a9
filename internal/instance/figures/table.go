package figures

import (
	"strconv"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/metrics"
)

// metric is a row of the table: a metric without series, and the function that adds them.
type metric struct {
	metrics.Family
	read func(*view)
}

// set adds a series.
func (v *view) set(value float64, labels ...string) {
	v.add(metrics.Series{Values: labels, Value: value, Started: v.taskStarted})
}

// setIf adds a series that is 1 or 0.
func (v *view) setIf(isTrue bool, labels ...string) {
	value := 0.0
	if isTrue {
		value = 1
	}
	v.set(value, labels...)
}

// allTasks visits the tasks. Series that are set meanwhile belong to the visited one.
func (v *view) allTasks(visit func(report.TaskStatus)) {
	for _, t := range v.Tasks {
		v.taskStarted = t.Started
		visit(t)
	}
	v.taskStarted = time.Time{}
}

// table has all metrics, by name. Labels must not change when somebody edits a topology, so no
// label has the number of a sub-topology, or the id of a task, which begins with it. No label has a
// key.
var table = []metric{
	gauge("kolk_brokers_unreachable", "1 while no broker answers this instance, else 0.",
		(*view).brokersUnreachable),
	histogram("kolk_checkpoint_duration_seconds", "Time to write the committed changes of a task to its local stores.",
		func(v *view) { v.distributions(v.CheckpointTimes) }, "result"),
	histogram("kolk_checkpoint_size_bytes", "Size of the keys and values that a checkpoint of a task has written to disk.",
		func(v *view) { v.add(metrics.Series{Distribution: v.CheckpointSizes.Distribution()}) }),
	histogram("kolk_commit_duration_seconds", "Time to commit offsets, state and output together.",
		func(v *view) { v.distributions(v.CommitTimes) }, "result"),
	histogram("kolk_commit_latency_seconds", "Time from the event time of the oldest record in a commit to its end.",
		func(v *view) { v.add(metrics.Series{Distribution: v.Latencies.Distribution()}) }),
	counter("kolk_dead_letters_total", "Records that an operator has sent to a topic for dead letters.",
		func(v *view) {
			v.eachOperator(func(w engine.NodeStats, p string) { v.set(float64(w.DeadLetters), w.Node.Name, p) })
		}, "operator", "partition"),
	gauge("kolk_disk_bytes", "Space that a directory of stores takes on disk.",
		func(v *view) {
			for directory, bytes := range v.Disk.Used {
				v.set(float64(bytes), directory)
			}
		}, "directory"),
	gauge("kolk_disk_free_bytes", "Free space of the file system that has the state directory.",
		func(v *view) {
			if v.Disk.HasFree {
				v.set(float64(v.Disk.Free))
			}
		}),
	counter("kolk_dropped_records_total", "Records that an operator has dropped.",
		(*view).dropped, "operator", "partition", "reason"),
	gauge("kolk_global_lag_records",
		"Offsets of its topic that a global table has yet to apply. Absent while the brokers do not tell the end.",
		func(v *view) {
			for _, g := range v.Globals {
				if g.HasLag {
					v.set(float64(g.Lag), g.Store.Name)
				}
			}
		}, "store"),
	gauge("kolk_input_hottest_key_ratio",
		"Part of a task's recent records that have the most frequent key of the input, from 0 to 1.",
		(*view).hottestKeys, "topic", "partition"),
	gauge("kolk_input_lag_records",
		"Offsets from the first unprocessed record to the end of the input at the last fetch.",
		func(v *view) {
			v.eachInput(func(in report.Input, p string) { v.set(float64(in.Lag), in.Topic, p) })
		}, "topic", "partition"),
	gauge("kolk_input_lag_seconds",
		"Age of the last processed record by its event time, or 0 if the input is read to its end or within its MaxIdle.",
		func(v *view) {
			v.eachInput(func(in report.Input, p string) { v.set(in.Age(v.now).Seconds(), in.Topic, p) })
		}, "topic", "partition"),
	counter("kolk_input_out_of_order_records_total",
		"Records that were processed after later ones, because they reached Kafka too late.",
		func(v *view) {
			v.eachInput(func(in report.Input, p string) { v.set(float64(in.OutOfOrder), in.Topic, p) })
		}, "topic", "partition"),
	counter("kolk_input_overdue_records_total",
		"Records whose disorder may have changed a result. They give the notice out-of-order.",
		func(v *view) {
			v.eachInput(func(in report.Input, p string) {
				if in.Overdue >= 0 {
					v.set(float64(in.Overdue), in.Topic, p)
				}
			})
		}, "topic", "partition"),
	counter("kolk_input_records_total", "Records that were taken from an input.",
		func(v *view) {
			v.eachInput(func(in report.Input, p string) { v.set(float64(in.Records), in.Topic, p) })
		}, "topic", "partition"),
	counter("kolk_join_misses_total", "Records for which a join has found nothing.",
		func(v *view) {
			v.eachTask(func(t report.TaskStatus, p string) {
				for _, m := range t.Misses {
					v.set(float64(m.Count), m.Node, p, m.Cause)
				}
			})
		}, "operator", "partition", "cause"),
	gauge("kolk_notices", "Problems that somebody should look at.",
		func(v *view) { v.set(float64(len(v.Notices))) }),
	gauge("kolk_notices_by_kind",
		"Notices of all severities. One that means wrong results counts until five minutes after its end.",
		(*view).noticesByKind, "kind", "severity", "wrong_results"),
	counter("kolk_operator_busy_seconds_total",
		"Time that an operator has worked, estimated from a sample of its records.",
		func(v *view) {
			v.eachOperator(func(w engine.NodeStats, p string) { v.set(w.Busy.Seconds(), w.Node.Name, p) })
		}, "operator", "partition"),
	counter("kolk_operator_records_total", "Records that an operator has taken in.",
		func(v *view) {
			v.eachOperator(func(w engine.NodeStats, p string) { v.set(float64(w.Records), w.Node.Name, p) })
		}, "operator", "partition"),
	gauge("kolk_paused", "1 while a pause keeps the application from reading its inputs, else 0.",
		func(v *view) { v.setIf(v.IsPaused) }),
	gauge("kolk_planned_moves", "Tasks that move to this instance when their warm-ups have caught up.",
		func(v *view) { v.set(float64(len(v.PlannedMoves))) }),
	counter("kolk_rebalances_total", "Assignments of tasks by the consumer group.",
		func(v *view) {
			for cause, n := range v.Rebalances {
				v.set(float64(n), cause)
			}
		}, "cause"),
	gauge("kolk_restore_completed_ratio", "Part of the restore of a store that is done, from 0 to 1.",
		func(v *view) {
			v.eachRestore(func(s changelog.State, store, p string) { v.set(s.Share, store, p) })
		}, "store", "partition"),
	gauge("kolk_restore_duration_seconds", "Time that the restore of a store has taken, or has taken so far.",
		func(v *view) {
			v.eachRestore(func(s changelog.State, store, p string) { v.set(s.Took.Seconds(), store, p) })
		}, "store", "partition"),
	gauge("kolk_restore_forecast_seconds", "Estimated time to restore the slowest task here into an empty directory.",
		func(v *view) {
			var longest time.Duration
			for _, t := range v.Tasks {
				longest = max(longest, t.Forecast)
			}
			v.set(longest.Seconds())
		}),
	gauge("kolk_restore_left_seconds",
		"Estimated time until all tasks of the instance are restored, or 0 if they are or if there is no estimate.",
		func(v *view) { v.set(v.RestoreLeft.Seconds()) }),
	counter("kolk_restore_records_total", "Records that were restored to a store.",
		func(v *view) {
			v.eachRestore(func(s changelog.State, store, p string) { v.set(float64(s.Records), store, p) })
		}, "store", "partition"),
	gauge("kolk_restore_remaining_records", "Offsets that the restore of a store has yet to read.",
		func(v *view) {
			v.eachRestore(func(s changelog.State, store, p string) { v.set(float64(max(0, s.End-s.Position)), store, p) })
		}, "store", "partition"),
	gauge("kolk_sink_lag_records", "Offsets that a SQL sink has yet to write, without those of open transactions.",
		ofSinks(sinkLag), "sink", "topic", "partition"),
	gauge("kolk_sink_lag_seconds", "Time for which the next record has waited for a SQL sink, or 0 if there is none.",
		ofSinks(sinkBehind), "sink", "topic", "partition"),
	gauge("kolk_sink_notices", "Problems of a SQL sink that somebody should look at.",
		(*view).sinkNotices, "sink"),
	counter("kolk_sink_retries_total", "Attempts of a SQL sink that have failed.",
		ofSinks(sinkRetries), "sink", "topic", "partition"),
	counter("kolk_sink_rows_total", "Records for which a SQL sink has committed a statement.",
		ofSinks(sinkRows), "sink", "topic", "partition"),
	gauge("kolk_standby_lag_records", "Changelog offsets that the standbys or warm-ups here have yet to read.",
		(*view).standbyLag, "kind"),
	gauge("kolk_standby_lag_seconds", "Largest age of a standby or warm-up here, without those in their first load.",
		(*view).standbyAge, "kind"),
	gauge("kolk_standbys", "Standbys and warm-ups on this instance.",
		(*view).countStandbys, "kind", "state"),
	gauge("kolk_standbys_configured", "Standbys that each task with state should have: Config.Standbys.",
		func(v *view) { v.set(float64(v.WantedStandbys)) }),
	gauge("kolk_standbys_missing", "Standbys of this instance's tasks for which the group has no instance.",
		func(v *view) { v.set(float64(v.MissingStandbys)) }),
	gauge("kolk_state", "1 for the state that the application is in, and 0 for all others.",
		(*view).states, "state"),
	gauge("kolk_store_bytes", "Size of the keys and values in a store at the last commit.",
		func(v *view) {
			v.eachStore(func(store, p string, _, bytes int64) { v.set(float64(bytes), store, p) })
		}, "store", "partition"),
	gauge("kolk_store_entries", "Entries in a store at the last commit.",
		func(v *view) {
			v.eachStore(func(store, p string, entries, _ int64) { v.set(float64(entries), store, p) })
		}, "store", "partition"),
	counter("kolk_store_expired_entries_total", "Entries that a store has removed for their age.",
		func(v *view) {
			v.eachTask(func(t report.TaskStatus, p string) {
				for slot, n := range t.Expired {
					v.set(float64(n), t.Stores[slot].Name, p)
				}
			})
		}, "store", "partition"),
	gauge("kolk_store_largest_entry_bytes",
		"Size of the largest entry that was written in the last ten minutes, or 0 if it has less than a kilobyte.",
		(*view).largestEntries, "store", "partition"),
	counter("kolk_task_busy_seconds_total", "Time that workers have worked for a task, named by its first input.",
		(*view).busyTasks, "topic", "partition"),
	gauge("kolk_tasks", "Tasks of this instance.",
		(*view).countTasks, "state"),
	counter("kolk_worker_busy_seconds_total", "Time that a worker has worked for its tasks, without waits for brokers.",
		(*view).busyWorkers, "worker"),
	gauge("kolk_workers", "Workers of this instance.",
		func(v *view) { v.set(float64(len(v.Workers))) }),
}

func gauge(name, help string, read func(*view), labels ...string) metric {
	return metric{metrics.Family{Name: name, Help: help, Kind: metrics.Gauge, Unit: unitOf(name), Labels: labels}, read}
}

func counter(name, help string, read func(*view), labels ...string) metric {
	m := gauge(name, help, read, labels...)
	m.Kind = metrics.Counter
	return m
}

func histogram(name, help string, read func(*view), labels ...string) metric {
	m := gauge(name, help, read, labels...)
	m.Kind = metrics.Histogram
	return m
}

// unitOf returns the unit with which a name ends; empty if there is none.
func unitOf(name string) metrics.Unit {
	name = strings.TrimSuffix(name, "_total")
	for _, unit := range []metrics.Unit{metrics.Seconds, metrics.Bytes} {
		if strings.HasSuffix(name, "_"+string(unit)) {
			return unit
		}
	}
	return ""
}

// states adds a series for each state of kolk.State.
func (v *view) states() {
	for state := range report.Failed + 1 {
		v.setIf(state == v.State, state.String())
	}
}

// noticesByKind adds a series for each kind, also if it has no notice. So no series appears late or
// goes stale, and the labels say which kinds mean wrong results.
func (v *view) noticesByKind() {
	counts := v.NoticesByKind()
	for _, kind := range notice.Kinds() {
		v.set(float64(counts[kind]), string(kind), kind.Severity(), strconv.FormatBool(kind.MeansWrongResults()))
	}
}

func (v *view) countTasks() {
	for _, state := range []report.TaskState{report.TaskRestoring, report.TaskRunning} {
		v.set(float64(v.CountTasks(state)), state.String())
	}
}

func (v *view) distributions(o report.Outcomes) {
	v.add(metrics.Series{Values: []string{"ok"}, Distribution: o.Succeeded.Distribution()})
	v.add(metrics.Series{Values: []string{"failed"}, Distribution: o.Failed.Distribution()})
}

// eachTask visits the tasks that run or have run.
func (v *view) eachTask(visit func(t report.TaskStatus, partition string)) {
	v.allTasks(func(t report.TaskStatus) {
		if t.HasReport {
			visit(t, partition(t.Partition))
		}
	})
}

func (v *view) hottestKeys() {
	v.eachTask(func(t report.TaskStatus, p string) {
		for _, in := range t.Inputs {
			share := 0.0
			for _, k := range t.HotKeys {
				if k.Topic == in.Topic {
					share = max(share, k.Share)
				}
			}
			v.set(share, in.Topic, p)
		}
	})
}

func (v *view) largestEntries() {
	v.eachTask(func(t report.TaskStatus, p string) {
		for _, s := range t.Stores {
			size := int64(0)
			for _, e := range t.LargeEntries {
				if e.Store == s.Name {
					size = max(size, e.Bytes)
				}
			}
			v.set(float64(size), s.Name, p)
		}
	})
}

func (v *view) eachInput(visit func(in report.Input, partition string)) {
	v.eachTask(func(t report.TaskStatus, p string) {
		for _, in := range t.Inputs {
			visit(in, p)
		}
	})
}

func (v *view) eachOperator(visit func(w engine.NodeStats, partition string)) {
	v.eachTask(func(t report.TaskStatus, p string) {
		for _, w := range t.Nodes {
			visit(w, p)
		}
	})
}

// eachStore visits the stores of tasks, and those of global tables. The latter have no partition:
// each instance has the whole table.
func (v *view) eachStore(visit func(store, partition string, entries, bytes int64)) {
	v.eachTask(func(t report.TaskStatus, p string) {
		for _, s := range t.Stores {
			visit(s.Name, p, s.Entries, s.Bytes)
		}
	})
	for _, g := range v.Globals {
		visit(g.Store.Name, "", g.Store.Entries, g.Store.Bytes)
	}
}

// eachRestore visits the restores of tasks, and the copies of global tables. Some may not have
// begun yet.
func (v *view) eachRestore(visit func(s changelog.State, store, partition string)) {
	all := func(restores []report.RestoreState) {
		for _, r := range restores {
			visit(r.State, r.Store, partition(r.Partition))
		}
	}
	v.allTasks(func(t report.TaskStatus) { all(t.Restores) })
	for _, g := range v.Globals {
		all(g.Copies)
	}
}

func partition(n int32) string { return strconv.Itoa(int(n)) }
