//go:build scenarios && publicapi

package catalog

import "github.com/kolkstreams/kolk/topology"

// Package behaviour compiles the catalogue against a release, whose internal packages differ. It
// only draws and builds cases, so this file stands in for graph.go.

const needsGraph = "with the tag publicapi, a case can be drawn and built, but not judged or grown"

func (*Case) subOf(*node) *subTopology                             { panic(needsGraph) }
func (*Case) exceptedOutputs(*topology.Topology) map[string]bool   { panic(needsGraph) }
func unsortedOutputs(*topology.Topology) map[string]bool           { panic(needsGraph) }
func outputsBehindName(*topology.Topology, string) map[string]bool { panic(needsGraph) }
func (*Case) waitsForLaterTopic(*topology.Topology, string) bool   { panic(needsGraph) }
