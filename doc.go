// Package kolk runs topologies: stateful stream processing on Kafka, inside your own service.
//
//	top, err := build()                        // package topology
//	app, err := kolk.New(top, kolk.Config{
//		Application: "word-count",
//		Brokers:     []string{"localhost:9092"},
//		StateDir:    "state",
//	})
//	err = app.Run(ctx)                         // until ctx ends or something fails
//
// An App is one member of a consumer group. The group is named after the application, and assigns
// tasks to its members. Each task keeps its state in a local store under StateDir. Each commit also
// writes what has changed to a changelog, a topic in Kafka. Under ExactlyOnce, the default, input
// offsets, state and output are committed together in one Kafka transaction.
//
// To scale, start the same program again, on another machine or with another StateDir. Tasks then
// move to the new instance, which reads their state from the changelog.
//
// Losing a StateDir costs a restore, never data. Two processes cannot share one: the second process
// is refused.
//
// # Which packages a service needs
//
//   - [github.com/kolkstreams/kolk/topology] declares topics, streams, tables and their operators.
//     Begin with topology.New.
//   - [github.com/kolkstreams/kolk/serde] encodes keys and values.
//   - [github.com/kolkstreams/kolk/store] bounds and reads state.
//   - [github.com/kolkstreams/kolk/window] defines windows, if you use any.
//   - [github.com/kolkstreams/kolk/cli] adds settings from the environment, the web UI and the
//     commands for operators. Call cli.Main, or cli.New and cli.RunCommand in your own main.
//   - [github.com/kolkstreams/kolk/topology/topologytest] tests a topology without a broker.
//
// Add processor for operators of your own, sqlsink or debezium for a database, the packages below
// serde for Avro and Protobuf, and metrics or tracing for your own monitoring. Applications do not
// import changelog, exactlyonce, rebalance or the packages below store.
//
// # While an App runs
//
//   - [App.Health] says how each task is, and lists problems with their remedies.
//   - [App.Live], [App.Ready] and [App.Started] answer the probes of an orchestrator.
//   - [App.Metrics] returns the metrics for Prometheus and OpenTelemetry.
//   - [App.Store] reads state, in this instance and in others.
//   - [App.Send] writes a record to an input, and returns a token to read its result.
//
// # What ends Run
//
// When its context ends, Run commits, hands over its tasks and returns nil. It returns an error
// when a person has to decide something:
//
//   - [ErrIncompatible]: state does not fit the topology.
//   - [ErrMovedOffsets]: committed offsets were changed without the state.
//   - [ErrStateDir]: the StateDir cannot be used.
//   - [ErrDuplicateInstance]: another process has the same identity.
//   - [*RecordError]: a record has failed, and the policy is topology.Stop.
//   - [*TopicError]: a topic is missing or wrong.
//
// Aborted transactions do not end Run. If the broker times one out, or refuses the producer's
// epoch, kolk opens a new producer, returns to the last commit and processes the records again. If
// the outcome of a commit is unknown, kolk finds it out from the brokers. When such errors keep
// coming back, transactions probably outlast Config.TransactionTimeout. Results stay correct, but
// the work is repeated, so speed up a slow function, check the brokers or raise the timeout. A
// rebalance normally aborts no transaction: the open one continues, and the old owner of a task
// commits before the new owner begins.
//
// Brokers that go away do not end Run either, once one has responded. If none responds in the first
// minute, or the brokers refuse the login, Run returns [ErrUnreachable].
package kolk
