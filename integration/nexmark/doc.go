// Package nexmark runs the queries of examples/nexmark beside the same queries in Flink's SQL, on
// one broker, and has DuckDB judge the results. docs/benchmarks.md says how the figures are taken.
//
//	events.go   a seeded generator
//	queries.go  the list of queries; flink.sql and judge.sql have their SQL
//	kolk.go     builds and runs the command in program
//	flink.go    builds and runs the JVM in flink
//	judge.go    installs DuckDB, and runs judge.py
//	session.go  jobs by turns, and their figures
//	costs.go    kolk against itself: how the cost grows with the state
//
// Measurements need Linux.
package nexmark
