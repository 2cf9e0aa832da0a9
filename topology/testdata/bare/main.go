// Command bare has what every service compiles and links, before it has a topology.
package main

import "github.com/kolkstreams/kolk/cli"

func main() { cli.Main(cli.Service{}) }
