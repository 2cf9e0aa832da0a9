package main

import "os"

func Example_dev() {
	os.Args = []string{"devices", "dev", "--end", "input.jsonl"}
	main()
	// Unordered output:
	// silent-meters  "m1"  "2026-03-01T10:03:00Z"
	// site-energy  {"key":"mill","start":"2026-03-01T10:00:00.000Z","end":"2026-03-01T10:05:00.000Z"}  60
}
